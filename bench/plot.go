package main

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// plot is a picture of a curve, with a line for each peer that has points on it.
type plot struct {
	curve string // as figures name it
	title string
	x, y  string // what the axes show, with the unit
}

// plots are all pictures that a run may give.
func plots() []plot {
	return []plot{
		{"commit rate", "Durable commits of single entries", "writers at a time", "commits a second"},
		{"commit p99", "Latency of single commits, p99", "writers at a time", "ms"},
		{"append rate", "Records appended, durable and provable", "appends at a time", "records a second"},
		{"append p99", "Latency of appends, p99", "appends at a time", "ms"},
		{"load rate", "A load, until all can be read", "entries in the store", "entries a second"},
		{"load disk", fmt.Sprintf("What an entry of %d B takes on disk after a load", entrySize), "entries in the store", "B per entry"},
		{"size rate", "Rate of the load that led to each size", "keys in the vault", "entries a second"},
		{sizeLatency, "Median latency of one reader", "keys in the vault", "microseconds"},
	}
}

// writePlots writes an SVG file for each plot whose figures are there, and says how many.
func (r *report) writePlots(dir string) (n int, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, err
	}
	for _, p := range plots() {
		picture := p.draw(r)
		if picture == nil {
			continue
		}
		name := strings.ReplaceAll(p.curve, " ", "-") + ".svg"
		if err := os.WriteFile(filepath.Join(dir, name), picture, 0o644); err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// point is a median; both numbers are above 0.
type point struct{ x, y float64 }

// points are what a peer has on a curve, by ascending x. A logarithmic axis has no
// place for 0.
func (r *report) points(curve, peer string) (points []point) {
	for _, o := range r.Rows {
		if y := median(o.Samples[peer]); o.Curve == curve && o.X > 0 && y > 0 {
			points = append(points, point{float64(o.X), y})
		}
	}
	slices.SortFunc(points, func(a, b point) int { return int(a.x - b.x) })
	return points
}

// series is one line of a plot.
type series struct {
	name   string
	points []point
}

// series returns a line for each peer, or in the plot of latencies for each read of the first peer.
func (p *plot) series(r *report) (all []series) {
	if p.curve == sizeLatency {
		for _, read := range []string{"get", "find", "prove"} {
			all = append(all, series{read, r.points(p.curve+" "+read, r.Settings.Peers[0])})
		}
		return all
	}
	for _, peer := range r.Settings.Peers {
		all = append(all, series{peer, r.points(p.curve, peer)})
	}
	return all
}

// axis maps numbers to places in the picture, by their logarithms.
type axis struct {
	low, high float64 // numbers; low < high
	from, to  float64 // their places
}

func (a axis) at(v float64) float64 {
	return a.from + (a.to-a.from)*math.Log(v/a.low)/math.Log(a.high/a.low)
}

// ticks are round numbers from one that is not above low to one that is not below high:
// powers of ten, and if these are few, twice and five times as much too.
func ticks(low, high float64) (round []float64) {
	steps := []float64{1, 2, 5}
	if high/low > 1000 {
		steps = steps[:1]
	}
	for ten := math.Pow(10, math.Floor(math.Log10(low))); ; ten *= 10 {
		for _, step := range steps {
			v := ten * step
			if v <= low {
				round = round[:0] // the ones before it are not needed
			}
			round = append(round, v)
			if v >= high && len(round) > 1 {
				return round
			}
		}
	}
}

// In pixels: the picture, and in it the field between the axes.
const (
	width, height            = 720, 430
	left, top, right, bottom = 70, 40, 560, 330
)

// look is what tells the lines of peers apart.
type look struct{ colour, dashes string }

// grey is the colour of all that is not a line. It and the others can be seen on white
// and on a dark background.
const grey = "#777777"

// looks are for the peers in their order. Later peers get the same colours with other dashes.
func looks() []look {
	first := []look{
		{"#2a78d6", "none"},
		{"#d95926", "none"},
		{"#1b9e77", "none"},
		{grey, "2 3"},
		{"#a855d6", "8 3"},
		{"#b98000", "8 3"},
		{"#d6457f", "8 3 2 3"},
		{"#0e93a7", "8 3 2 3"},
	}
	all := slices.Clone(first)
	for _, dashes := range []string{"4 4", "12 3 2 3 2 3", "16 4"} {
		for _, l := range first {
			all = append(all, look{l.colour, dashes})
		}
	}
	return all
}

// draw returns the picture as an SVG file, or nil if there are no lines to draw. Equal
// figures give equal bytes.
func (p *plot) draw(r *report) []byte {
	var xs, ys []float64
	for _, line := range p.series(r) {
		for _, q := range line.points {
			xs, ys = append(xs, q.x), append(ys, q.y)
		}
	}
	slices.Sort(xs)
	if xs = slices.Compact(xs); len(xs) < 2 {
		return nil
	}
	round := ticks(slices.Min(ys), slices.Max(ys))
	x := axis{xs[0], xs[len(xs)-1], left + 10, right - 10}
	y := axis{round[0], round[len(round)-1], bottom, top}

	var s svg
	s.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d" font-family="sans-serif" font-size="12" fill="%s">`, width, height, grey)
	s.text(left, 20, "start", p.title)
	s.axes(p, x, y, xs, round)
	shown := 0
	for i, line := range p.series(r) {
		if len(line.points) > 0 {
			s.line(line.name, looks()[i%len(looks())], x, y, line.points, top+10+20*shown)
			shown++
		}
	}
	for i, text := range r.caption() {
		s.text(left, float64(bottom+66+16*i), "start", text)
	}
	s.add(`</svg>`)
	return s.Bytes()
}

// caption says where the figures are from, in two lines.
func (r *report) caption() []string {
	known := func(parts ...string) string {
		return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ", ")
	}
	m := r.Machine
	return []string{
		known(m["cores"]+" cores", m["cpu"], m["system"], m["file system"]),
		known(m["date"], "medians of "+counted(r.Settings.Rounds, "round")),
	}
}

// svg is a picture under way.
type svg struct{ bytes.Buffer }

func (s *svg) add(format string, args ...any) { fmt.Fprintf(s, format+"\n", args...) }

func (s *svg) text(x, y float64, anchor, text string) {
	fmt.Fprintf(s, `<text x="%.1f" y="%.1f" text-anchor="%s">`, x, y, anchor)
	_ = xml.EscapeText(s, []byte(text)) // a buffer takes everything
	s.add(`</text>`)
}

// axes draws both axes: a tick for each x of a figure, a line across for each round y.
func (s *svg) axes(p *plot, x, y axis, xs, round []float64) {
	for _, v := range round {
		s.add(`<path d="M%d %.1fH%d" stroke="%s" stroke-opacity="0.3"/>`, left, y.at(v), right, grey)
		s.text(left-6, y.at(v)+4, "end", figure(v))
	}
	for _, v := range xs {
		s.add(`<path d="M%.1f %dv5" stroke="%s"/>`, x.at(v), bottom, grey)
		s.text(x.at(v), bottom+19, "middle", figure(v))
	}
	s.text((left+right)/2, bottom+38, "middle", p.x)
	s.add(`<g transform="rotate(-90 16 %d)">`, (top+bottom)/2)
	s.text(16, (top+bottom)/2, "middle", p.y)
	s.add(`</g>`)
}

// line draws the line of a peer, and at the height of legend what it looks like.
func (s *svg) line(peer string, l look, x, y axis, points []point, legend int) {
	s.add(`<g stroke="%s" fill="%[1]s" stroke-width="2">`, l.colour)
	var path []string
	for _, q := range points {
		path = append(path, fmt.Sprintf("%.1f,%.1f", x.at(q.x), y.at(q.y)))
		s.add(`<circle cx="%.1f" cy="%.1f" r="2"/>`, x.at(q.x), y.at(q.y))
	}
	s.add(`<polyline points="%s" fill="none" stroke-dasharray="%s"/>`, strings.Join(path, " "), l.dashes)
	s.add(`<path d="M%d %dh30" stroke-dasharray="%s"/>`, right+14, legend, l.dashes)
	s.add(`</g>`)
	s.text(right+50, float64(legend+4), "start", peer)
}
