package eventlog

import (
	"strings"
	"testing"

	"graven/internal/service/eventlog/eventfiling"
)

func TestPrefixesOfALocalMonth(t *testing.T) {
	march, _ := hoursOf("events/z/2026-03")
	for name, expected := range map[string]string{
		"": "", "UTC": "", "Europe/London": "", "Europe/Berlin": "events/z/2026-02-28T23",
		"+05:30": "events/z/2026-02-28", "America/New_York": "events/z/2026-04-01",
	} {
		zone, err := eventfiling.LoadZone(name)
		if got := strings.Join(localPrefixes(&march, zone), " "); got != expected || err != nil {
			t.Errorf("%s requires %q: %v", name, got, err)
		}
	}
}
