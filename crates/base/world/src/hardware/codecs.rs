//! The CPU time of the compression codecs.

use protocol::batch::Codec;
use runtime::Work;

use crate::hardware::machine::Hardware;
use crate::hardware::profile::Price;
use crate::ids::HostId;
use crate::world::World;

/// A batch that keeps at least this share of its size is considered incompressible.
const INCOMPRESSIBLE_PERCENT: u64 = 97;
/// All codecs but gzip skip ahead where they find no matches. `scripts/measure/codecs` shows that random bytes then
/// pass about this many times as fast.
const INCOMPRESSIBLE_SPEEDUP: u64 = 4;

impl World {
    /// Sets what a codec adds to [`Work::Compress`] or [`Work::Decompress`] on a host, for each batch and each KiB of
    /// uncompressed records. It has no effect on a host without cores.
    #[doc(hidden)]
    pub fn set_codec_price(&self, host: HostId, work: Work, codec: Codec, price: Price) {
        self.with(|inner| {
            if let Some((_, threads)) = inner.hardware.cpu(host) {
                threads.codec_prices.insert((work, codec), price);
            }
        });
    }
}

impl Hardware {
    /// Adds a codec's CPU time to the current poll, if that runs on a core.
    pub fn charge_for_codec(&mut self, work: Work, codec: Codec, compressed: u64, plain: u64) {
        let Some(host) = self.polling.as_ref().map(|polling| polling.host) else { return };
        let bytes = if self.data_scale.is_suspended { 0 } else { charged_bytes(codec, compressed, plain) };
        let Some((_, threads)) = self.cpu(host) else { return };
        let Some(price) = threads.codec_prices.get(&(work, codec)) else { return };

        // The bytes and records are already counted with the price that all codecs share, so add only the time.
        let time = price.of(0, bytes);
        threads.done[work as usize].cpu_ns += time;
        self.spend(time);
    }
}

/// The number of bytes of typical records that take as long to process as this batch.
fn charged_bytes(codec: Codec, compressed: u64, plain: u64) -> u64 {
    let is_incompressible = compressed * 100 >= plain * INCOMPRESSIBLE_PERCENT;
    if is_incompressible && codec != Codec::Gzip { plain / INCOMPRESSIBLE_SPEEDUP } else { plain }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incompressible_batch_is_charged_less_by_every_codec_but_gzip() {
        assert_eq!(charged_bytes(Codec::Lz4, 1_000, 16_000), 16_000);
        assert_eq!(charged_bytes(Codec::Lz4, 16_010, 16_000), 4_000);
        assert_eq!(charged_bytes(Codec::Gzip, 16_010, 16_000), 16_000);
    }
}
