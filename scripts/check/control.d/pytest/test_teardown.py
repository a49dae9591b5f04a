"""What the fixture does when a test has ended."""

import multiprocessing
import time
from pathlib import Path

import pytest
from pytest_wavetank import Cluster

BROKEN = str(Path(__file__).with_name("broken.toml"))


def test_a_failure_is_reported_unasked(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(f"""
        import pytest

        @pytest.mark.wavetank({BROKEN!r})
        def test_broken(wavetank):
            wavetank.wait("phases_ended")

        def test_killed(wavetank):
            wavetank.process.kill()

        def test_unused(wavetank):
            assert wavetank.bootstrap
    """)
    result = pytester.runpytest("-p", "pytest_wavetank", "--show-capture=no")
    result.assert_outcomes(passed=3, errors=3)
    result.stdout.fnmatch_lines(["*FAIL*", "simctl ended with code -9*", "*INCONCLUSIVE*"])


@pytest.mark.wavetank(BROKEN)
def test_a_test_that_has_asked_is_not_failed_again(wavetank: Cluster) -> None:
    wavetank.wait("phases_ended")
    assert wavetank.request("POST", "verdict")["exit_code"] == 1


def test_close_does_not_wait_for_a_forked_worker() -> None:
    cluster = Cluster()
    worker = multiprocessing.get_context("fork").Process(target=time.sleep, args=(60,), daemon=True)
    worker.start()
    began = time.monotonic()
    cluster.close()
    worker.terminate()
    assert time.monotonic() - began < 50
