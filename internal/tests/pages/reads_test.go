package pages

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/client/logwindow"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/reads"
)

// readLedger returns the read ledger of the vault, with so many reads of the key a.
func (f *fixture) readLedger(events int) *vault.Vault {
	ctx := f.Context()
	find := func(name string) (*vault.Vault, error) { return f.store.Vault(ctx, name) }
	create := func(name string) (*vault.Vault, error) {
		return f.store.CreateVault(ctx, base.CreateOptions{Vault: name})
	}
	l := must(reads.Open(ctx, f.vault, time.Now, find, create))
	var readers sync.WaitGroup
	for i := range events {
		readers.Go(func() { must(l.Record(ctx, "ada", &reads.Event{How: "GET", Key: []byte("a"), Case: fmt.Sprint(i)})) })
	}
	readers.Wait()
	return must(find("main.reads"))
}

// eventsSince returns the events from a record on, the newest first.
func eventsSince(ledger *vault.Vault, first uint64) (list []reads.Read) {
	for r, err := range reads.All(reads.View(ledger.View())) {
		if must(r, err).Seq < first {
			break
		}
		list = append(list, r)
	}
	return list
}

func TestOneEventCountsAllPagesOfAReadLedger(t *testing.T) {
	f := newFixture(t)
	ledger := f.readLedger(1100)
	end := ledger.View().Size()
	pages, count, bytes := 0, uint64(0), uint64(0)
	for page, err := range f.dial(ledger).Records(t.Context(), 0, end, client.RecordsOptions{Values: true}) {
		pages++
		for _, line := range must(page, err).Lines {
			count, bytes = count+1, bytes+uint64(len(line))
		}
		for _, value := range page.Values {
			count, bytes = count+1, bytes+uint64(len(value))
		}
	}
	if pages < 2 || count != end+1100 {
		t.Fatalf("got %d items in %d pages, expected %d records and 1100 values in several", count, pages, end)
	}
	added := eventsSince(ledger, end)
	if len(added) != 1 || !added[0].Self || added[0].Count != count || added[0].Bytes != bytes {
		t.Errorf("the ledger has the %d events %+v, expected one with %d items and %d bytes", len(added), added[0].Event, count, bytes)
	}
}

func TestOnlyAReadLedgerSendsValuesWithRecords(t *testing.T) {
	f := newFixture(t)
	f.putVersions("a", 1)
	for page, err := range f.dial(f.vault).Records(t.Context(), 0, f.vault.View().Size(), client.RecordsOptions{Values: true}) {
		if len(must(page, err).Values) > 0 || len(page.Lines) == 0 {
			t.Errorf("got %d lines and %d values, expected only lines", len(page.Lines), len(page.Values))
		}
	}
}

func TestWindowsGrowDuringAScan(t *testing.T) {
	f := newFixture(t)
	f.putVersions("a", 3100)
	c, window := f.dial(f.vault), logwindow.Window{Grows: true}
	requests, _ := f.cost(func() {
		for seq := f.vault.View().Seq(); seq > 0; seq-- {
			line, ahead := window.Line(seq)
			if !ahead {
				line = must(window.Backward(t.Context(), c, seq, 0))
			}
			if frame := must(record.ParseFrame(line)); frame.Seq != seq {
				t.Fatalf("got record %d, expected %d", frame.Seq, seq)
			}
		}
	})
	if requests != 2 {
		t.Errorf("%d requests, expected 2", requests)
	}
}

// countingLog counts the events that are read.
type countingLog struct {
	reads.Log
	documents int
}

func (l *countingLog) Document(seq uint64, number int, op *record.Op) ([]byte, error) {
	l.documents++
	return l.Log.Document(seq, number, op)
}

func TestTheNewestReadOfAKeyReadsFewEvents(t *testing.T) {
	log := &countingLog{Log: reads.View(newFixture(t).readLedger(50).View())}
	for r, err := range reads.About(log, []byte("a")) {
		must(r, err)
		break
	}
	if log.documents != 1 {
		t.Errorf("read %d events, expected 1", log.documents)
	}
}
