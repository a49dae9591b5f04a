// What the extension does when a test has ended.

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class TeardownTest {
    @Test void aBrokenPromiseFailsOnlyATestThatHasNotAsked() throws Exception {
        var wavetank = new Wavetank("broken.toml");
        wavetank.beforeEach(null);
        wavetank.await("phases_ended", null);
        assertTrue(wavetank.verdict().contains("FAIL"));
        wavetank.afterEach(null);

        wavetank.beforeEach(null);
        wavetank.await("phases_ended", null);
        assertTrue(assertThrows(AssertionError.class, () -> wavetank.afterEach(null)).getMessage().contains("FAIL"));
    }

    @Test void anUnusedClusterFailsItsTest() throws Exception {
        var wavetank = new Wavetank();
        wavetank.beforeEach(null);
        var failure = assertThrows(AssertionError.class, () -> wavetank.afterEach(null));
        assertTrue(failure.getMessage().contains("INCONCLUSIVE"));
    }
}
