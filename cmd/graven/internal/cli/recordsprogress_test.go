package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressOfRecordsAndOfAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		p := &ProgressBar{w: &said, What: "read", start: time.Now(), shown: time.Now()}
		p.ShowRecords(1, 400)
		time.Sleep(10 * time.Second)
		p.ShowRecords(100, 400)
		done := p.AwaitServer("counting")
		time.Sleep(7 * time.Second)
		done()
		time.Sleep(time.Minute)
		if want := "read 100 of 400 records, 30s left\nthe server is counting, for 15s so far\n"; said.String() != want {
			t.Errorf("%q, expected %q", said.String(), want)
		}
	})
}
