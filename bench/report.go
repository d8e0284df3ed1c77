package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
)

// report is all that a run found out, as it is written to a JSON file.
type report struct {
	Machine  map[string]string `json:"machine"`
	Settings settings          `json:"settings"`
	Rows     []*row            `json:"rows"` // in the order of the run
	Failures []string          `json:"failures"`
	Notes    []string          `json:"notes,omitempty"`
}

// row is one figure of all peers.
type row struct {
	Work    string               `json:"workload"`
	Case    string               `json:"case"`
	Unit    string               `json:"unit"`
	More    bool                 `json:"more_is_better"`
	Curve   string               `json:"curve,omitempty"` // which a plot shows; X is where on it
	X       uint64               `json:"x,omitempty"`
	Samples map[string][]float64 `json:"samples"` // by peer, a value a round
}

func newReport(s settings) *report { return &report{Settings: s} }

// add keeps a figure of one round.
func (r *report) add(work, peer string, m metric) {
	at := slices.IndexFunc(r.Rows, func(o *row) bool { return o.Work == work && o.Case == m.Case })
	if at < 0 {
		at = len(r.Rows)
		r.Rows = append(r.Rows, &row{Work: work, Case: m.Case, Unit: m.Unit, More: m.More, Curve: m.Curve, X: m.X, Samples: map[string][]float64{}})
	}
	r.Rows[at].Samples[peer] = append(r.Rows[at].Samples[peer], m.Value)
}

func (r *report) fail(work, peer string, err error) {
	r.Failures = append(r.Failures, fmt.Sprintf("%s, %s: %v", work, peer, err))
}

// median of a few values; 0 of none.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	v := slices.Sorted(slices.Values(values))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// ratio is the median of the ratios of one peer to another, round by round: what
// disturbs the machine for a while disturbs both sides of one ratio. ok is false if
// there is nothing to divide.
func (r *row) ratio(peer, to string) (ratio float64, ok bool) {
	mine, other := r.Samples[peer], r.Samples[to]
	var ratios []float64
	for i := range min(len(mine), len(other)) {
		if other[i] > 0 {
			ratios = append(ratios, mine[i]/other[i])
		}
	}
	return median(ratios), len(ratios) > 0
}

// writeTable writes the tables for people, one a workload.
func (r *report) writeTable(out io.Writer) error {
	for _, what := range []string{"date", "cpu", "cores", "system", "file system", "go", "peers"} {
		if r.Machine[what] != "" {
			fmt.Fprintf(out, "%s: %s\n", what, r.Machine[what])
		}
	}
	fmt.Fprintf(out, "%d entries of %d B, %s: median (least-most). + means that %s is better, - that it is worse.\n",
		r.Settings.Entries, entrySize, counted(r.Settings.Rounds, "round"), r.Settings.Peers[0])
	shown := map[string]bool{}
	for _, o := range r.Rows {
		if shown[o.Work] {
			continue
		}
		shown[o.Work] = true
		if err := r.writeWork(out, o.Work); err != nil {
			return err
		}
	}
	for _, note := range r.Notes {
		fmt.Fprintf(out, "\nNOTE: %s\n", note)
	}
	for _, f := range r.Failures {
		fmt.Fprintf(out, "\nFAILED: %s\n", f)
	}
	return nil
}

// writeWork writes the table of one workload, with the peers that have figures there,
// and the ratios of the first of all peers to the others.
func (r *report) writeWork(out io.Writer, work string) error {
	rows := slices.DeleteFunc(slices.Clone(r.Rows), func(o *row) bool { return o.Work != work })
	first := r.Settings.Peers[0]
	have := slices.DeleteFunc(slices.Clone(r.Settings.Peers), func(peer string) bool {
		return !slices.ContainsFunc(rows, func(o *row) bool { return len(o.Samples[peer]) > 0 })
	})
	var others []string
	if len(have) > 0 && have[0] == first {
		others = have[1:]
	}
	head := append([]string{work, "unit"}, have...)
	for _, other := range others {
		head = append(head, first+"/"+other)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\n"+strings.Join(head, "\t"))
	for _, o := range rows {
		cells := []string{"  " + o.Case, o.Unit}
		for _, peer := range have {
			cells = append(cells, o.cell(peer))
		}
		for _, other := range others {
			cells = append(cells, o.comparison(first, other))
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	return w.Flush()
}

// cell is a peer's figure.
func (r *row) cell(peer string) string {
	v := r.Samples[peer]
	switch len(v) {
	case 0:
		return ""
	case 1:
		return figure(v[0])
	}
	return fmt.Sprintf("%s (%s-%s)", figure(median(v)), figure(slices.Min(v)), figure(slices.Max(v)))
}

// comparison is the ratio of one peer to another, and whether that is good.
func (r *row) comparison(peer, to string) string {
	q, ok := r.ratio(peer, to)
	switch {
	case !ok:
		return ""
	case q == 1:
		return figure(q)
	case (q > 1) == r.More:
		return figure(q) + " +"
	}
	return figure(q) + " -"
}

// figure writes a number with three digits that count.
func figure(v float64) string {
	switch {
	case v >= 999_500:
		return fmt.Sprintf("%.3gM", v/1e6)
	case v >= 9995:
		return fmt.Sprintf("%.3gk", v/1e3)
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

func (r *report) writeJSON(name string) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(name, append(b, '\n'), 0o644)
}

// readReport reads what writeJSON wrote.
func readReport(name string) (*report, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var r report
	if err := json.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(r.Settings.Peers) == 0 || slices.Contains(r.Rows, nil) {
		return nil, fmt.Errorf("%s: it holds no figures of a run", name)
	}
	return &r, nil
}
