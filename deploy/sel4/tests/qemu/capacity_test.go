//go:build sel4

package qemu

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"graven/internal/envelope/image"
	"graven/internal/storage/fsx"
)

var records = flag.Int("records", 10_000, "how many commits the concurrent writers make")

// ratesFile is for make test-sel4, which shows no output of a test that passes.
const ratesFile = top + "bin/sel4/rates.txt"

func TestManyRecords(t *testing.T) {
	m := newMachine(t, productImage, "256M")
	m.boot(t)
	var memory map[string]int64
	m.query(t, "query-memory-size-summary", &memory)
	if memory["base-memory"] != 2<<30 {
		t.Fatalf("the machine's memory is %v, expected 2 GiB", memory)
	}

	s := m.serve(t)
	measure := func(n, writers int) string {
		began := time.Now()
		s.putMany(t, fmt.Sprint(writers, "/"), n, writers)
		return fmt.Sprintf("%d commits of 100 bytes, %d at a time: %.1f a second, as emulated\n", n, writers, float64(n)/time.Since(began).Seconds())
	}
	rates := measure(*records, manyClients) + measure(200, 1)
	t.Log(rates)
	must(t, os.WriteFile(ratesFile, []byte(rates), 0o644))

	m.kill(t)
	m.boot(t)
	s.Await(t, s.fetchCheckpoint)
	m.audit(t, s)
}

func TestFullDisk(t *testing.T) {
	const free, valueBytes = 3 << 20, 200 << 10
	m := newMachine(t, productImage, "64M")
	m.boot(t)
	s := m.serve(t)
	must(t, s.put("report", report))
	s.stop(t)
	m.kill(t)
	fillImage(t, m.path("store.img"), free)

	m.boot(t)
	s = m.serve(t)
	var key, value string
	var err error
	for i := 0; err == nil && i < 100; i++ {
		key = fmt.Sprintf("%04d", i)
		value = strings.Repeat(key, valueBytes/len(key))
		err = s.put(key, value)
	}
	refused(t, err, http.StatusInsufficientStorage)
	s.checkValues(t)
	checkProof(t, m, s, "report", report)

	// A full disk is still readable after a power cut.
	m.kill(t)
	m.boot(t)
	s.Await(t, s.fetchCheckpoint)
	s.checkValues(t)

	m.kill(t)
	must(t, os.Truncate(m.path("store.img"), 128<<20))
	m.boot(t)
	s.Await(t, s.fetchCheckpoint)
	s.checkAbsent(t, key)
	must(t, s.put(key, value))
	must(t, s.put("large", strings.Repeat("x", free)))
	m.audit(t, s)
}

// fillImage adds a file that leaves only so many bytes free.
func fillImage(t *testing.T, name string, free int64) {
	disk, err := image.OpenFile(name, image.Options{})
	must(t, err)
	file, err := disk.Open("ballast", fsx.Create)
	must(t, err)
	used, total := disk.Space()
	_, err = file.WriteAt(make([]byte, total-used-free), 0)
	must(t, errors.Join(err, file.Close(), disk.Close()))
}
