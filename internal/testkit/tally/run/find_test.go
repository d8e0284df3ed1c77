package main

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestFind(t *testing.T) {
	got, err := find(fstest.MapFS{
		"a_test.go": {Data: []byte(`package a
func TestShort(t *testing.T)   { if testing.Short() {} }
func TestCounts(t *testing.T)  { tally.Add(t, tally.Kills, 1) }
func TestHelper(t *testing.T)  { new(kit).sweep() }
func TestTable(t *testing.T)   { for range table {} }
func TestPlain(t *testing.T)   { plain(); testing.Verbose() }
func BenchmarkX(b *testing.B)  { size() }`)},
		"kit_test.go": {Data: []byte(`package a
var table = []func() int{size}
func (kit) sweep() { size(); new(kit).sweep() }
func size() int    { return tally.Cases(1, 2, 3) }
func plain()       {}`)},
		"other/b_test.go":    {Data: []byte("package b\nfunc TestOtherFolder(t *testing.T) { size() }\nfunc size() {}")},
		"testdata/c_test.go": {Data: []byte("not Go")},
	}, sweep)
	if want := []string{"TestCounts", "TestHelper", "TestShort", "TestTable"}; err != nil || !slices.Equal(got["."], want) || len(got["other"]) > 0 {
		t.Errorf("found %v, %v; expected %v", got, err, want)
	}
	if _, err := find(fstest.MapFS{"a_test.go": {Data: []byte("not Go")}}, sweep); err == nil {
		t.Error("a file that does not parse was ignored")
	}
}

func TestFindConcurrent(t *testing.T) {
	got, err := find(fstest.MapFS{
		"a/a_test.go": {Data: []byte(`package a
func TestGroup(t *testing.T)  { for range 8 { wg.Go(f) } }
func TestHelper(t *testing.T) { crowd() }
func TestServer(t *testing.T) { go serve() }
func crowd()                  { for i := 0; i < 8; i++ { go f() } }`)},
		"b/b_test.go": {Data: []byte("package b\nfunc TestOtherFolder(t *testing.T) { for { go f() } }")},
	}, goroutines)
	if want := []string{"TestGroup", "TestHelper"}; err != nil || !slices.Equal(got["a"], want) {
		t.Errorf("found %v, %v; expected %v", got, err, want)
	}
}
