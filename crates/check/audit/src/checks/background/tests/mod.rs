//! Each rule on both sides of its bound, and of its condition.

mod cluster;
mod directories;
mod lab;
mod limits;
mod logs;
