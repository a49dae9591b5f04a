//! What ties outputs to inputs, and programs that commit no offsets.

use crate::tests::lab::Lab;
use crate::tests::lab::Then::Acked;

/// A program that reads eight inputs, and sends `output` with the id for `#` for all but one id.
fn copier(keys: &str, output: &str, dropped: i64) -> Lab {
    let mut lab = Lab::new(keys);
    for offset in 0..8 {
        let id = 500 + offset;
        lab.load(&format!(r#"k{id}={{"shop":1,"id":{id}}}"#));
        lab.fetch(offset..offset + 1, true);
        if id != dropped {
            lab.send("invoices", &output.replace('#', &id.to_string()), Acked);
        }
    }
    lab
}

#[test]
fn the_part_that_an_output_has_of_its_input_is_found() {
    for (output, dropped, expected) in [
        (r#"={"shop":1,"id":#}"#, 0, "json:/id json:/id false"),
        (r##"={"order":{"a/b":"#"}}"##, 503, "json:/id json:/order/a~1b true"),
        ("#=paid", 507, "json:/id key false"),
        ("k#=paid", 0, "key key false"),
        ("=7,order-#", 0, "json:/id number:2 false"),
        (r#"={"shop":1,"id":9#}"#, 0, ""),
    ] {
        let found = copier("", output, dropped).row().activity.copies;
        assert_eq!(
            found.map_or(String::new(), |it| format!("{} {} {}", it.in_input, it.in_output, it.filters)),
            expected
        );
    }
}

#[test]
fn without_commits_an_input_is_lost_if_a_later_one_has_its_output() {
    let ended = |dropped, more| {
        let mut lab =
            copier("copies = { from = 'orders', to = 'invoices', match = 'json:/id', as = 'key' }", "#=", dropped);
        for _ in 0..more {
            lab.load("unread");
        }
        lab.wait(|_| {});
        lab
    };
    ended(0, 0).assert_clean("(input-lost, 8)");
    ended(507, 0).assert_clean("(input-lost, 7)");
    ended(506, 0).assert_broken("input-lost/early-position", "lost 1 of 8 inputs");
    ended(0, 2).assert_broken("stalled/no-position", "2 records behind, starting at orders/0 offset 8");
}
