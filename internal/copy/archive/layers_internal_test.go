package archive

import (
	"bytes"
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
)

// SetLimits lets a small vault have layers, and files that count as large.
func (a *Archive) SetLimits(layersAbove int, maxBuffered int64) *Archive {
	a.layersAbove, a.maxBuffered = layersAbove, maxBuffered
	return a
}

func TestLayersGiveTheirEntries(t *testing.T) {
	t.Parallel()
	random, values := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	var entries map[string]entry
	var layers []string
	for round := range 400 {
		for range random.IntN(5) {
			values[fmt.Sprint(random.IntN(round+1))] = fmt.Sprint(random.IntN(3))
		}
		delete(values, fmt.Sprint(random.IntN(round+1)))
		next, keep, text := stack(entries, len(layers), values)
		if entries, layers = next, layers[:keep]; len(text) > 0 {
			layers = append(layers, string(text))
		}
		got := map[string]string{}
		for line := range strings.Lines(strings.Join(layers, "")) {
			key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			if got[key] = value; value == "" {
				delete(got, key)
			}
		}
		if !maps.Equal(got, values) || len(layers) > bits.Len(uint(len(entries)))+1 {
			t.Fatalf("round %d: %d layers give %v, expected %v", round, len(layers), got, values)
		}
	}
}

func TestLayeredVector(t *testing.T) {
	t.Parallel()
	dir := folder{objects: Download{FS: os.DirFS("../../../testdata/format/archive/version-4")}}
	found, notes, err := dir.newest(t.Context(), time.Time{})
	if err != nil || len(notes) > 0 || found.index == nil {
		t.Fatal(notes, err)
	}
	if found.Manifest != string(vector(t, "version-4/manifest.txt")) || len(found.Layers) != 2 || len(found.Missing) != 1 || len(found.Spare) != 1 {
		t.Errorf("the index is %+v", found.index)
	}
	if text, err := found.text(); err != nil || !bytes.Equal(text, vector(t, "version-4/"+found.Key)) {
		t.Errorf("the index is written differently: %v\n%s", err, text)
	}
	values, err := found.flatten()
	if _, _, text := stack(found.entries, 2, values); err != nil || len(text) > 0 {
		t.Errorf("these entries are written differently: %v\n%s", err, text)
	}
}

func FuzzEntry(f *testing.F) {
	f.Add("file join.sh", `{"name":"join.sh","size":1,"parts":[{"key":"join.sh","size":1}]}`)
	f.Add("keep main/0", `{"hold":true}`)
	f.Fuzz(func(t *testing.T, key, value string) {
		x := &index{Name: "main", entries: map[string]entry{key: {value: value}}}
		if x.inflate() != nil {
			return
		}
		for o := range x.objects() {
			if !isReleasable(o.Key) {
				t.Errorf("the index names %q", o.Key)
			}
		}
	})
}
