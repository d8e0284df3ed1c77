package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
)

// A report prints tables in Markdown, row by row, and remembers what is wrong.
type report struct {
	out   io.Writer
	noise cost
	judge bool

	rows, grown, failed int
}

const megabyte = 1e6

func (r *report) heading(title string, small, large *site) {
	fmt.Fprintf(r.out, "\n## %s\n\n| store | records | files | MB | CPU s to age it | peak MB meanwhile |\n|---|--:|--:|--:|--:|--:|\n", title)
	for i, p := range []past{small.past, large.past} {
		fmt.Fprintf(r.out, "| %s | %d | %d | %.1f | %.0f | %.0f |\n",
			[]string{"smaller", "larger"}[i], p.Records, p.Files, float64(p.Bytes)/megabyte, p.CPU.Seconds(), float64(p.Peak)/megabyte)
	}
	fmt.Fprint(r.out, "\n| job | CPU ms | MB read | peak MB | verdict |\n|---|--:|--:|--:|---|\n")
}

// growth names what has more than doubled, or returns "".
func (r *report) growth(j job, small, large cost) string {
	var grown []string
	if large.cpu > 2*small.cpu && large.cpu-small.cpu >= r.noise.cpu && j.manifest == "" {
		grown = append(grown, "CPU")
	}
	if large.read > 2*small.read && large.read-small.read >= r.noise.read {
		grown = append(grown, "bytes")
	}
	return strings.Join(grown, " and ")
}

func (r *report) row(j job, dimension string, small, large cost, err error) {
	r.rows++
	verdict := "flat"
	switch grown, reason := r.growth(j, small, large), cmp.Or(j.reasons[dimension], j.reasons[records]); {
	case err != nil:
		r.failed++
		verdict = "FAILED: " + strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), "|", `\|`)), " ")
	case grown != "" && reason != "":
		verdict = "must grow: " + reason
	case grown == "bytes" && j.reads != "":
		verdict = "must read more: " + j.reads
	case grown != "":
		r.grown++
		verdict = "GROWS in " + grown
	}
	fmt.Fprintf(r.out, "| `%s` | %.1f / %.1f | %.2f / %.2f | %.0f / %.0f | %s |\n", j, small.cpu.Seconds()*1e3, large.cpu.Seconds()*1e3,
		float64(small.read)/megabyte, float64(large.read)/megabyte, float64(small.peak)/megabyte, float64(large.peak)/megabyte, verdict)
}

func (r *report) conclude() error {
	summary := fmt.Sprintf("Of %d jobs, %d grew without a reason, and %d failed.", r.rows, r.grown, r.failed)
	fmt.Fprintf(r.out, "\n%s\n", summary)
	if r.failed > 0 || r.grown > 0 && r.judge {
		return errors.New(summary)
	}
	return nil
}
