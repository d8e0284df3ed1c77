package libraries

import (
	"bytes"
	"context"
	"errors"
	"os"
	"regexp"
	"strconv"
	"testing"

	"graven"
	"graven/record"
)

// count adds one to a counter, and tries again if another writer was faster.
func count(ctx context.Context, db graven.Ledger, key []byte) (int, error) {
	for {
		n, unchanged := 0, record.Cond{Kind: record.Absent}
		found, err := db.Get(ctx, key, record.Moment{})
		if err == nil {
			unchanged = record.Cond{Kind: record.AtSeq, Seq: found.Seq}
			n, err = strconv.Atoi(string(found.Content))
		}
		if err != nil && !errors.Is(err, graven.ErrNotFound) {
			return 0, err
		}

		value := graven.Bytes([]byte(strconv.Itoa(n + 1)))
		_, err = db.Commit(ctx, new(graven.Tx).Put(key, value, graven.PutOptions{If: &unchanged}))
		if errors.Is(err, graven.ErrUnknown) || !errors.Is(err, graven.ErrConflict) {
			return n + 1, err
		}
	}
}

func TestTheManualHasTheExample(t *testing.T) {
	page, source := must(os.ReadFile("../../../docs/build/go.md")), must(os.ReadFile("example_test.go"))
	block := regexp.MustCompile("(?s)## One function for both.*?```go\n(.*?)```").FindSubmatch(page)
	if block == nil || !bytes.Contains(source, block[1]) || bytes.Count(block[1], []byte("\n")) >= 30 {
		t.Errorf("the page's example is not the tested one, or has 30 lines or more: %s", block)
	}
}

// overtaken lets another writer count between the first read and its commit.
type overtaken struct {
	graven.Ledger
	first   func()
	commits int
}

func (o *overtaken) Commit(ctx context.Context, tx *graven.Tx) (*graven.Receipt, error) {
	if o.commits++; o.commits == 1 {
		o.first()
	}
	return o.Ledger.Commit(ctx, tx)
}

func TestTheExampleHandlesAConflict(t *testing.T) {
	eachLibrary(t, func(t *testing.T, db library) {
		key := []byte("visits")
		for _, expected := range []int{2, 4} { // the key is absent at first
			slow := &overtaken{Ledger: db, first: func() { must(count(t.Context(), db, key)) }}
			if n, err := count(t.Context(), slow, key); n != expected || err != nil || slow.commits != 2 {
				t.Errorf("got %d and %v after %d commits, expected %d after 2", n, err, slow.commits, expected)
			}
		}
	})
}
