package proctest

import (
	"testing"
	"time"
)

// Limit is how long a test waits for something that must happen. It only turns a hang into a failure.
const Limit = 5 * time.Minute

// Eventually calls try until it returns nil. After [Limit], it fails the test with the last error.
func Eventually(t testing.TB, try func() error) {
	t.Helper()
	end := time.Now().Add(Limit)
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("after %v: %v", Limit, err)
		}
		time.Sleep(pause)
	}
}
