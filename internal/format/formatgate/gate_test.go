package formatgate

import (
	"maps"
	"testing"

	"graven/internal/format/record"
)

func TestReleasesAreOrderedByNumber(t *testing.T) {
	order := []Release{"", "0.4.0", Floor, "0.5.1", "0.10.0", "1.0.0", Later}
	for i, a := range order {
		for j, b := range order {
			if a.Before(b) != (i < j) {
				t.Errorf("%q before %q: %v", a, b, a.Before(b))
			}
		}
	}
	for _, r := range []Release{"", "1", "0.4", "0.4.0-dev", "0.4.0\n", "-1.0.0", "00.4.0", Later} {
		if r.Valid() {
			t.Errorf("%q is valid", r)
		}
	}
}

// A new feature under a released version would let a cluster store what the nodes of that version lack.
func TestReleasedFeaturesAreFrozen(t *testing.T) {
	released := map[Release]int{Floor: 16}
	rows := map[Release]int{Floor: len(floorPolicies)}
	for _, f := range Table {
		if f.Since != Current {
			rows[f.Since]++
		}
	}
	if !maps.Equal(rows, released) {
		t.Errorf("the releases have %v features, expected %v; a new feature belongs to %s", rows, released, Current)
	}
}

func TestPolicyFeaturesAroundTheFloor(t *testing.T) {
	for name, since := range map[string]Release{"retention/2": "", "retention/3": "0.6.0", "retention/4": Later, "events/4": Later} {
		var gated Release
		for _, f := range OfPolicy(name) {
			gated = f.Since
		}
		if gated != since || Known(name) != (since != Later) {
			t.Errorf("%s needs %q, expected %q; known: %v", name, gated, since, Known(name))
		}
	}
}

func TestPutsThatNeedTheGate(t *testing.T) {
	for _, c := range []struct {
		space                       byte
		key, mediaType, value, want string
	}{
		{record.SpaceSQL, "/catalog", "", `{"v":4}`, ""},
		{record.SpaceSQL, "/catalog", "", `{"v":5}`, "sql/later"},
		{record.SpaceSQL, "/catalogs", "", `{"v":5}`, ""},
		{record.SpaceUser, "/catalog", "", `{"v":5}`, ""},
		{record.SpaceSystem, "events/app", "application/vnd.graven.events.v2", "", ""},
		{record.SpaceSystem, "events/app", "application/vnd.graven.events.v4", "", "events/4"},
	} {
		var got string
		for _, f := range OfPut(&record.Op{Kind: record.OpPut, Space: c.space, Key: []byte(c.key), Type: c.mediaType}, []byte(c.value)) {
			got += f.Name
		}
		if got != c.want {
			t.Errorf("%+v needs %q", c, got)
		}
	}
}
