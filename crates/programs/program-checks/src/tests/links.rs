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

#[test]
fn a_second_topic_is_a_route_unless_it_repeats_the_outputs() {
    let with_second_topic = |keys, output| {
        let mut lab = copier(keys, "k#=paid", 503);
        lab.send("stage", output, Acked);
        lab.wait(|_| {});
        lab
    };
    let router = with_second_topic("", "k503=review").row().activity.copies.unwrap();
    assert_eq!((router.also_to.join(" "), router.filters), ("stage *".to_owned(), false));
    let audited = with_second_topic("", "k502=audit").row().activity.copies.unwrap();
    assert!(audited.also_to.is_empty() && audited.filters);

    let any = "copies = { from = 'orders', to = ['invoices', '*'], match = 'key' }";
    with_second_topic(any, "k503=review other").assert_clean("(input-lost, 8)");
    let one = "copies = { from = 'orders', to = 'invoices', match = 'key' }";
    with_second_topic(one, "k502=audit k503=audit").assert_broken("input-lost/early-position", "1 of 8");
    let obstacles = with_second_topic(one, "k503=review").verdict().obstacles;
    assert!(obstacles[0].ends_with(r#"dead_letters = { topic = "stage" }"#), "{obstacles:?}");
}

#[test]
fn a_reader_behind_a_steady_producer_catches_up() {
    let mut lab = copier("copies = { from = 'orders', to = 'invoices', match = 'key' }", "k#=paid", 503);
    let mut offset = 8;
    let seconds = lab.wait(|lab| {
        lab.load(&format!("new{offset}"));
        lab.fetch(offset..offset + 1, true);
        lab.send("invoices", &format!("new{offset}"), Acked);
        offset += 1;
    });
    assert!(seconds < 5);
    lab.assert_broken("input-lost/early-position", "offset 3 (key k503)");
}
