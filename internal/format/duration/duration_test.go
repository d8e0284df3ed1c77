package duration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"graven/internal/format/record/retention"
)

// Every text that one of the released parsers accepted keeps its meaning.
func TestReleasedMeanings(t *testing.T) {
	random, units := rand.New(rand.NewPCG(1, 2)), []string{"y", "mo", "w", "d", "h", "m", "s", "ms", ".5h", " days ", ""}
	for range 5000 {
		text := ""
		for range 1 + random.IntN(3) {
			text += fmt.Sprint(random.IntN(100), units[random.IntN(len(units))])
		}
		if want, err := time.ParseDuration(text); err == nil {
			if got, err := Fixed(text); err != nil || got != want {
				t.Fatalf("Fixed(%q) = %v, %v", text, got, err)
			}
		}
		if want, err := retention.ParsePeriod(text); err == nil {
			if got, err := Period(text); err != nil || got != want {
				t.Fatalf("Period(%q) = %v, %v", text, got, err)
			}
		}
	}
}

func TestCalendar(t *testing.T) {
	now := time.Date(2024, 3, 31, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"1y": "2023-03-31 2025-03-31 8760h0m0s", "1mo": "2024-02-29 2024-05-01 720h0m0s", "1d24h": "2024-03-29 2024-04-02 48h0m0s",
	} {
		before, _ := Before(text, now)
		after, _ := After(text, now)
		fixed, _ := Fixed(text)
		if got := fmt.Sprintf("%s %s %v", before.Format(time.DateOnly), after.Format(time.DateOnly), fixed); got != want {
			t.Errorf("%s gives %s, expected %s", text, got, want)
		}
	}
}

func TestRefusalsAndWarnings(t *testing.T) {
	for _, text := range []string{"", "5", "none", "forever", "300y", "1M"} {
		if d, err := Fixed(text); err == nil {
			t.Errorf("%q is the interval %v", text, d)
		}
	}
	for _, text := range []string{"-1h", "500ms", "1001y"} {
		if p, err := Period(text); err == nil {
			t.Errorf("%q is the period %v", text, p)
		}
	}
	for text, refused := range map[string]bool{"1y6m": true, "2 years 3 m": true, "1mo3m": true, "1y1h6m": true, "1y6mo": false, "1y 6 minutes": false, "1d6m": false, "6m": false} {
		_, err := Fixed(text)
		if errors.Is(err, retention.ErrMinutesOrMonths) != refused || (Check(text) != nil) != refused || !refused && err != nil {
			t.Errorf("the interval %q: %v", text, err)
		}
	}
}

func TestPeriodsRefuseABareM(t *testing.T) {
	for text, refused := range map[string]bool{
		"18m": true, "18M": true, "1.5m": true, "6 m": true, "2w3m": true, "1y6m": true, "1y6m1s": true,
		"18mo": false, "18minutes": false, "1h30m": false, "1m30s": false,
	} {
		p, err := Period(text)
		if errors.Is(err, retention.ErrMinutesOrMonths) != refused || !refused && err != nil {
			t.Errorf("%q: %v", text, err)
		}
		if again, err := Period(PeriodText(p)); err != nil || again != p {
			t.Errorf("%q is sent as %q, which is read as %v, %v", text, PeriodText(p), again, err)
		}
	}
	if err := CheckPeriod("2040-12-31"); err != nil {
		t.Error(err)
	}
}
