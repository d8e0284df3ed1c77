package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// The second event has no zone, so it may be of 28 February.
const sureAndZoneless = `{"time":"2021-02-28T10:00:00Z","n":"sure"}` + "\n" + `{"time":"2021-03-01 03:00:00","n":"zoneless"}` + "\n"

func TestAnExportOfEventsByDateIsCompleteOrRefused(t *testing.T) {
	t.Parallel()
	s := newEventStore(t)
	s.said(nil, "events", "add", "app", s.write("input", sureAndZoneless))
	check := func(place []string) {
		for _, flags := range []string{"--prefix events/app/2021-02", "--prefix events/app/2021-02 --audit-package", "--prefix events/app/ --since 2021-02-01 --until 2021-02-28"} {
			dir := t.TempDir() + "/out"
			said, code := tryRun(t, s.store, slices.Concat([]string{"export", dir}, strings.Fields(flags), place)...)
			if _, err := os.Stat(dir); code == 0 || err == nil {
				t.Errorf("export %s has exit code %d, or has written its folder: %s", flags, code, said)
			}
			wantParts(t, said, "graven events search app --since 2021-02-01T00:00:00Z --until 2021-02-28T23:59:59.999999999Z")
		}
		for flags, counts := range map[string]string{
			"--prefix events/app/2021":    "files=2 ",
			"--prefix events/app/2021-03": "files=1 ",
			"--prefix events/app/ --since 2021-02-01 --until 2021-02-28 --audit-package": "values=2 ",
		} {
			out, _ := s.said(place, slices.Concat([]string{"export", t.TempDir() + "/out"}, strings.Fields(flags))...)
			wantParts(t, out, counts)
		}
		proof := t.TempDir() + "/proof"
		_, said := s.said(place, "events", "search", "app", "--since", "2021-02-01T00:00:00Z", "--until", "2021-02-28T23:59:59.999999999Z", "--prove", proof)
		wantParts(t, said, "with 1 more possible in possible.jsonl")
		wantParts(t, mustRun(t, s.store, "verify", proof, "--vkey", s.vkey), "matches    2\npossible   1 of them")
	}
	check(nil)
	check(s.serve())
}
