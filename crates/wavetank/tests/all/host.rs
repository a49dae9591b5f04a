//! The types in the methods of `Env` and `Host` keep their paths.

#![expect(unused_imports, reason = "that they can be imported is the test")]

use wavetank::host::observation::{ProducerBatch, ProducerEnd, QuorumRole, ReplicaRole};
use wavetank::host::os::Process;
use wavetank::host::surprise::{Breach, Exchange, Excuse, Subject, Surprise};
use wavetank::host::{
    BoxFuture, Chunk, Chunks, Completion, Connection, CoordinatorStep, DirEntry, Disk, DiskOp, DiskOutput, DiskResult,
    DiskSpace, EffectPoint, Elapsed, Fact, Frame, Hindrance, Listener, Locals, Now, Observation, OpenFile, OpenMode,
    Outgoing, ProcessEnd, RawDisk, RawListener, RawReader, RawWriter, ReadHalf, Route, Side, Sleep, TaskHandle,
    TimerId, WireMessage, Work, WriteHalf,
};
