# A shared library that replaces the kernel's vDSO, followed by the code that ends an injected call.
# It is data for the tracer, which copies it into the first of two shared pages. The second page has the variables.

.pushsection .rodata.wavetank_vdso, "a"
.balign 4096
.globl wavetank_vdso
.hidden wavetank_vdso
wavetank_vdso:
.Lvdso:
.set .Lnow, .Lvdso + 4096
.set .Ldate_offset, .Lnow + 8
.set .Lturn, .Lnow + 16
.set .Lmonotonic_offset, .Lnow + 24

# The ELF header of a 64-bit shared object with two program headers.
    .byte 0x7f, 0x45, 0x4c, 0x46, 2, 1, 1, 0
    .quad 0
    .short 3, 62
    .long 1
    .quad 0, .Lsegments - .Lvdso, 0
    .long 0
    .short 64, 56, 2, 64, 0, 0

.Lsegments:
    # PT_LOAD, readable and executable.
    .long 1, 5
    .quad 0, 0, 0, 4096, 4096, 4096
    # PT_DYNAMIC, readable.
    .long 2, 4
    .quad .Ldynamic - .Lvdso, .Ldynamic - .Lvdso, .Ldynamic - .Lvdso, .Lhash - .Ldynamic, .Lhash - .Ldynamic, 8

.Ldynamic:
    # DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT, DT_SONAME,
    # DT_VERSYM, DT_VERDEF, DT_VERDEFNUM and DT_NULL.
    .quad 4, .Lhash - .Lvdso
    .quad 5, .Lnames - .Lvdso
    .quad 6, .Lsymbols - .Lvdso
    .quad 10, .Lnames_end - .Lnames
    .quad 11, 24
    .quad 14, .Lname_of_library - .Lnames
    .quad 0x6ffffff0, .Lsymbol_versions - .Lvdso
    .quad 0x6ffffffc, .Lversions - .Lvdso
    .quad 0x6ffffffd, 2
    .quad 0, 0

.Lhash:
    # One bucket, whose chain has all three symbols.
    .long 1, 4
    .long 1
    .long 0, 2, 3, 0

.Lsymbol_versions:
    .short 0, 2, 2, 2

.Lversions:
    # Go's runtime requires these definitions: the library itself, and the version of its symbols with its ELF hash.
    .short 1, 1, 1, 1
    .long 0, 20, 28
    .long .Lname_of_library - .Lnames, 0
    .short 1, 0, 2, 1
    .long 0x3ae75f6, 20, 0
    .long .Lname_of_version - .Lnames, 0

.macro wavetank_function name, code
    .long \name - .Lnames
    .byte 0x12, 0
    .short 1
    .quad \code - .Lvdso, 0
.endm

.balign 8
.Lsymbols:
    .zero 24
    wavetank_function .Lname_of_clock_gettime, .Lclock_gettime
    wavetank_function .Lname_of_gettimeofday, .Lgettimeofday
    wavetank_function .Lname_of_time, .Ltime

.Lnames:
    .byte 0
.Lname_of_library: .asciz "linux-vdso.so.1"
.Lname_of_version: .asciz "LINUX_2.6"
.Lname_of_clock_gettime: .asciz "__vdso_clock_gettime"
.Lname_of_gettimeofday: .asciz "__vdso_gettimeofday"
.Lname_of_time: .asciz "__vdso_time"
.Lnames_end:

# Reads the clock with the id in edi. Returns the seconds in rax, and the nanoseconds in rdx.
.Lread_clock:
    dec qword ptr [rip + .Lturn]
    jns 2f
    mov eax, {sched_yield}
    syscall
2:  add qword ptr [rip + .Lnow], {read_cost}
    mov rax, [rip + .Lmonotonic_offset]
    cmp edi, 31
    ja 3f
    mov ecx, {date_clocks}
    bt ecx, edi
    jnc 3f
    mov rax, [rip + .Ldate_offset]
3:  add rax, [rip + .Lnow]
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret

.Lclock_gettime:
    # The tracer knows the CPU clocks. Their ids are 2, 3, and all negative numbers.
    test edi, edi
    js 2f
    lea eax, [rdi - 2]
    cmp eax, 1
    ja 3f
2:  mov eax, {clock_gettime}
    syscall
    ret
3:  call .Lread_clock
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret

.Lgettimeofday:
    test rsi, rsi
    jz 2f
    mov qword ptr [rsi], 0
2:  mov rsi, rdi
    xor edi, edi
    call .Lread_clock
    test rsi, rsi
    jz 3f
    mov [rsi], rax
    mov eax, edx
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov [rsi + 8], rax
3:  xor eax, eax
    ret

.Ltime:
    mov rsi, rdi
    xor edi, edi
    call .Lread_clock
    test rsi, rsi
    jz 2f
    mov [rsi], rax
2:  ret

# An injected call returns behind the first instruction. The second call stops the thread, with the result in rdi.
.org .Lvdso + {trampoline}
    syscall
    mov rdi, rax
    mov eax, {sched_yield}
    syscall
    int3

.org .Lvdso + 4096
.popsection
