//! The model stops in every possible way and opens its log again.

use super::*;

impl Model {
    /// Ends the process or the power at this point. Then the log is opened again and must be in one of the possible
    /// states.
    pub fn crash(&mut self, random: &mut Random) {
        self.crashes += 1;
        let disk = self.driver.disk.clone();
        if random.chance(3) {
            disk.kill(random)
        } else {
            disk.lose_power(random)
        }
        let point = match self.checkpoint.1 {
            Some(point) if random.chance(2) => point,
            _ => self.checkpoint.0,
        };
        self.reopen(random, false, point);
    }

    /// Flushes, closes and reopens the log as clean. Sometimes the power is lost in between.
    pub fn close(&mut self, random: &mut Random) {
        self.driver.disk.set_space(None);
        self.driver.settle(random);
        self.events();
        let ticket = self.driver.log.close();
        self.asked.insert(ticket, Requested::Close);
        self.driver.settle(random);
        self.events();
        assert!(self.asked.is_empty(), "everything is answered: {:?}", self.asked);
        assert_eq!(self.synced, self.end());
        if random.chance(2) {
            self.driver.disk.lose_power(random);
        }
        let point = self.driver.log.recovery_point().0;
        let damaged = if random.chance(3) { self.damage_index(random) } else { None };
        self.reopen(random, true, point);
        assert_eq!(self.driver.recovery.cut, None);
        assert_eq!(self.driver.recovery.indexes_rebuilt, Vec::from_iter(damaged), "close leaves good indexes");
        // The files of the last segment are written when it is finished.
        if damaged != self.driver.log.segment_bases().last() {
            self.time_indexes_are_right();
        }
    }

    /// Flips a bit in a file that only its checksum protects, or cuts off its last entry. Returns the segment.
    fn damage_index(&self, random: &mut Random) -> Option<Offset> {
        let base = *random.pick(&self.driver.log.segment_bases().collect::<Vec<_>>());
        let (kind, entry) = *random.pick(&[("timeindex", 12), ("txnindex", 34)]);
        let path = format!("{}/{:020}.{kind}", super::super::driver::DIR, base.0);
        let mut bytes = self.driver.disk.get(&path).filter(|bytes| !bytes.is_empty())?;
        if random.chance(4) {
            bytes.truncate(bytes.len() - entry);
        } else {
            let at = random.below(bytes.len() as u64) as usize;
            bytes[at] ^= 1 << random.below(8);
        }
        self.driver.disk.put(&path, &bytes);
        Some(base)
    }

    /// Each entry names the first batch with its timestamp, and the last entry the newest batch.
    pub(super) fn time_indexes_are_right(&self) {
        let mut bases: Vec<i64> = self.driver.log.segment_bases().map(|base| base.0).collect();
        bases.push(i64::MAX);
        for pair in bases.windows(2) {
            let path = format!("{}/{:020}.timeindex", super::super::driver::DIR, pair[0]);
            let entries = self.driver.disk.get(&path).unwrap_or_else(|| panic!("{path} is not there"));
            let batches = || self.batches.iter().filter(|batch| (pair[0]..pair[1]).contains(&batch.base));
            let mut last = -1;
            for entry in entries.chunks(12) {
                let time = i64::from_be_bytes(entry[..8].try_into().unwrap());
                let offset = pair[0] + i64::from(u32::from_be_bytes(entry[8..].try_into().unwrap()));
                let first = batches().find(|batch| batch.newest() >= time).expect("a batch so new");
                assert_eq!((first.newest(), first.last), (time, offset), "{path}");
                assert!(time > last, "{path} rises");
                last = time;
            }
            assert_eq!(batches().map(ParsedBatch::newest).max().unwrap_or(-1), last, "{path} ends with the newest");
        }
    }

    pub(super) fn reopen(&mut self, random: &mut Random, clean: bool, point: i64) {
        let disk = self.driver.disk.clone();
        let found = longest_prefix(&disk);
        let how = OpenHow { clean, recovery_point: Offset(point), ..OpenHow::UNKNOWN };
        let checksums = self.driver.log.index_checksums();
        self.driver = Driver::open_checked(&disk, random, &self.config, how, &checksums).expect("the log opens");
        if self.has_few_files {
            self.driver.log.limit_files(&storage::Descriptors::new(1, 1));
        }
        self.checkpoint = (point, None);
        let (first, seen) = found.unwrap_or((0, Vec::new()));
        let end = seen.last().map_or(first, |last| last.last + 1);
        let log = &self.driver.log;
        assert_eq!(log.first_segment().0, first);
        assert_eq!(log.log_end_offset().0, end, "the longest valid prefix ends at {end}: {:?}", self.driver.recovery);
        assert_eq!(longest_prefix(&disk), Some((first, seen.clone())), "what was opened is what lies there");

        // A cut under way may have removed everything above.
        let mut floor = self.synced;
        let mut started_over = false;
        let mut starts_over = false;
        for requested in self.asked.values() {
            match requested {
                Requested::Truncate { to } if *to >= self.first => {
                    let held = self.batches.iter().find(|batch| (batch.base..=batch.last).contains(to));
                    floor = floor.min(held.map_or(*to, |batch| batch.base));
                }
                Requested::Truncate { to: start } | Requested::Reset { start } => {
                    floor = 0;
                    starts_over = true;
                    started_over |= (first, end) == (*start, *start) || (first, end) == (0, 0);
                }
                _ => {}
            }
        }
        if !started_over {
            // The last ones of the segments that were being removed may still exist.
            let back = self.trimmed.iter().position(|batch| batch.base == first);
            assert!(first >= self.first || back.is_some(), "begins at {first}, not at {}", self.first);
            if first > self.first {
                assert!(first <= self.start, "segments above the start {} went: {first}", self.start);
                let gone = self.batches.partition_point(|batch| batch.base < first);
                self.forgotten.extend(self.batches.drain(..gone));
            }
            self.blurred |= !self.trimmed.is_empty() || first != self.first || starts_over;
            self.forgotten.retain(|batch| batch.base < first);
            if let Some(back) = back {
                self.batches.splice(0..0, self.trimmed.split_off(back));
            }
            assert!(
                end >= floor,
                "durable below {floor}, recovered below {end}: {:?} {:?}",
                self.driver.recovery,
                self.asked
            );
            let known = self.batches.iter().chain(&self.ghosts);
            assert!(seen.iter().eq(known.take(seen.len())), "what was recovered is what was appended");
        }
        for batch in &seen {
            assert_eq!(log.epochs().epoch_of(Offset(batch.base)), Some(LeaderEpoch(batch.epoch)), "{:?}", log.epochs());
        }
        // Like in Kafka, a log without batches may keep the epoch of its former ones at its start.
        assert!(
            log.epochs().latest().is_none_or(|latest| latest.start.0 < end || (first, latest.start.0) == (end, end))
        );
        assert_eq!(log.recovery_point().0, end);
        assert_eq!(log.log_start_offset().0, first, "no checkpoint names another start");
        let bytes = self.driver.read_all(random, Offset(first), 500);
        assert_eq!(bytes, seen.iter().map(|batch| &batch.bytes[..]).collect::<Vec<_>>().concat());

        if started_over {
            self.forgotten.clear();
        }
        self.first = first;
        self.start = first;
        self.completed = end;
        self.synced = end;
        self.trimmed.clear();
        self.epoch = self.driver.log.epochs().latest_epoch().0.max(self.epoch);
        self.batches = seen;
        self.ghosts.clear();
        self.asked.clear();
        self.producers_are_known();
        self.transactions_are_known();
    }
}
