// What the fixture does when a test has ended.

package wavetank

import (
	"fmt"
	"strings"
	"testing"
)

// recorder keeps the errors of a test, which then does not fail.
type recorder struct {
	testing.TB
	errors []string
}

func (r *recorder) Error(arguments ...any) { r.errors = append(r.errors, fmt.Sprint(arguments...)) }

func TestABrokenPromiseIsReportedUnasked(t *testing.T) {
	var test recorder
	t.Run("broken", func(t *testing.T) {
		test.TB = t
		Start(&test, "broken.toml").Wait("phases_ended", nil)
	})
	if len(test.errors) != 1 || !strings.Contains(test.errors[0], "FAIL") {
		t.Fatal(test.errors)
	}
}

func TestATestThatHasAskedIsNotFailedAgain(t *testing.T) {
	cluster := Start(t, "broken.toml")
	cluster.Wait("phases_ended", nil)
	if result := cluster.Request("POST", "verdict", nil); result["verdict"] != "FAIL" {
		t.Fatal(result)
	}
}

func TestAnUnusedClusterFailsItsTest(t *testing.T) {
	var test recorder
	t.Run("unused", func(t *testing.T) {
		test.TB = t
		Start(&test)
	})
	if len(test.errors) != 1 || !strings.Contains(test.errors[0], "INCONCLUSIVE") {
		t.Fatal(test.errors)
	}
}
