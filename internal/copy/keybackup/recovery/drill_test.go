package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestADrillReplacesOnlyThatOfItsBackup(t *testing.T) {
	var d Drills
	now := time.Unix(1e9, 0)
	drill := func(source, failure string, found bool, want string) {
		t.Helper()
		source, keys, _ := strings.Cut(source, "+")
		d.add(Drill{Time: now, Failure: failure, Source: source, Keys: keys}, found)
		if failed, is := d.Failed(); failed.Failure != want || is != (want != "") {
			t.Errorf("after a drill of %s, the failure is %q; expected %q", source, failed.Failure, want)
		}
	}
	drill("/mistyped", "no such folder", false, "no such folder")
	drill("/a", "", true, "")
	drill("/b", "damaged", true, "damaged")
	drill("/a", "", true, "damaged")
	drill("/b", "", true, "")

	drill("/b+/keys", "no key", true, "no key")
	drill("/b", "", true, "no key")
	drill("/b+/other", "", true, "no key")
	drill("/b+/keys", "", true, "")
	drill("/b", "damaged", true, "damaged")
	drill("/b+/keys", "", true, "")
	drill("/b+/mistyped", "no such folder", false, "no such folder")
	drill("/b+/keys", "", true, "")

	drill("/a", "unmounted", false, "unmounted")
	for i := range 2 * maxDrills {
		drill(fmt.Sprint("/daily/", i), "", true, "unmounted")
	}
	if len(d.Others) != maxDrills {
		t.Errorf("the note has %d other drills", len(d.Others))
	}
	now = now.Add(drillCountsFor)
	drill("/b", "", true, "unmounted")
	now = now.Add(time.Second)
	drill("/b", "", true, "")
}
