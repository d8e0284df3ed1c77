package wire

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// listenTelling serves a new vault to guests of whom somebody is told what they get.
func listenTelling(t testing.TB, shown func(ctx context.Context, what func() Shown) error) (address string) {
	t.Helper()
	db := newDB(t)
	address, _ = listenWith(t, db, Options{Conns: 40, Enter: func(_ context.Context, _, user, _ string) (*Guest, error) {
		return &Guest{DB: db, Actor: user, May: func(context.Context, sql.Need) error { return nil }, Shown: shown}, nil
	}})
	return address
}

// TestShownUnwanted: for who does not want to know what is shown no row is written or kept a second time.
func TestShownUnwanted(t *testing.T) {
	const rows = 1000
	allocs := func(tell func(func() Shown) error) float64 {
		o := newOutlet(io.Discard)
		o.tell = tell
		row := &pgproto3.DataRow{Values: [][]byte{[]byte("ada"), []byte("1815")}}
		return testing.AllocsPerRun(20, func() {
			for range rows {
				o.Send(row)
			}
			if err := o.Flush(); err != nil {
				t.Error(err)
			}
		})
	}
	asked := 0
	alone, unwanted := allocs(nil), allocs(func(func() Shown) error { asked++; return nil })
	if asked == 0 || unwanted > alone+rows/10 {
		t.Errorf("%d rows take %v allocations where nobody is told, and %v where somebody is %d times and does not want to know", rows, alone, unwanted, asked)
	}
}

// TestShownMeanwhile: of what leaves after somebody began to want it nothing is missing, though the statement began before.
func TestShownMeanwhile(t *testing.T) {
	var wanted, calls atomic.Int32 // wanted: from which call on
	told := make(chan string, 1000)
	c := enter(t, listenTelling(t, func(_ context.Context, what func() Shown) error {
		if calls.Add(1) >= wanted.Load() {
			s := what()
			told <- s.Query + " " + s.Outcome
			for _, row := range s.Rows {
				told <- string(row[11:]) // behind the head, and the length of the first value
			}
		}
		return nil
	}))
	send := func(until byte, messages ...[]byte) (heard []string) {
		t.Helper()
		_, _ = c.Write(join(messages...))
		if _, _, ended := c.until(until, ""); ended {
			t.Fatal("the connection has ended")
		}
		for len(told) > 0 { // he has nothing of which nobody was told before
			heard = append(heard, <-told)
		}
		return heard
	}
	equal := func(got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("told of %q, wanted %q", got, want)
		}
	}

	// Rows of one statement that leave in parts, of which the first is not wanted yet.
	wanted.Store(2)
	const many = "SELECT repeat('x', 1000) || i FROM generate_series(1, 500) AS g(i)"
	heard := slices.DeleteFunc(send('Z', message('Q', many)), func(s string) bool { return s == many+" " })
	if n := len(heard); n < 400 || n == 500 || !strings.HasSuffix(heard[0], fmt.Sprint("x", 501-n)) || !strings.HasSuffix(heard[n-1], "x500") {
		t.Errorf("told of %d rows", n)
	}

	// A portal whose rows are asked for in parts.
	wanted.Store(1 << 30)
	const series = "SELECT 'row ' || i FROM generate_series(1, $1::int) AS g(i)"
	equal(send('s', message('Q', "BEGIN"), message('P', "", series, int16(0)), message('B', "", "", int16(0), int16(1), 1, []byte("4"), int16(0)), message('E', "", 1)))
	wanted.Store(0)
	equal(send('Z', message('E', "", 1), message('E', "", 0), atEnd), series+"\n$1 = '4' ", "row 2", series+"\n$1 = '4' ", "row 3", "row 4")

	// Statements that are sent at once: each is told of with its own text.
	run := func(text string) []byte {
		return join(message('P', "", text, int16(0)), message('B', "", "", int16(0), int16(0), int16(0)), message('E', "", 0))
	}
	equal(send('Z', run("SELECT 'one'"), run("SELECT 'two'"), atEnd), "SELECT 'one' ", "one", "SELECT 'two' ", "two")

	// What a cursor gives is told of with its query, however it is asked for, and so is what EXECUTE runs.
	query := func(text string) []byte { return message('Q', text) }
	send('Z', query("BEGIN"))
	const declare = "DECLARE c CURSOR FOR SELECT 'row ' || i FROM generate_series(1, $1::int) AS g(i)"
	send('Z', message('P', "", declare, int16(0)), message('B', "", "", int16(0), int16(1), 1, []byte("9"), int16(0)), message('E', "", 0), atEnd)
	const of = "\nSELECT 'row ' || i FROM generate_series(1, $1::int) AS g(i)\n$1 = '9' "
	equal(send('Z', query("FETCH c")), "FETCH c"+of, "row 1")
	equal(send('Z', run("FETCH 2 FROM c"), atEnd), "FETCH 2 FROM c"+of, "row 2", "row 3")
	const both = "SELECT 'one'; FETCH c; SELECT 'two'"
	equal(send('Z', query(both)), both+" ", "one", both+of, "row 4", both+" ", "two")
	send('Z', query("PREPARE p AS SELECT 'three'"))
	equal(send('Z', query("EXECUTE p")), "EXECUTE p\nSELECT 'three' ", "three")
	send('Z', query("ROLLBACK"))

	// An error that comes before a statement runs is told of with that one, and not with the one before.
	send('Z', message('Q', "ROLLBACK"))
	heard = send('Z', message('P', "named", "SELECT $1::int", int16(0)), run("SELECT 'one'"), message('B', "", "named", int16(0), int16(1), 1, []byte("x"), int16(0)), atEnd)
	heard = append(heard, send('Z', run("SELECT 'one'"), message('P', "", "SELECT nothing", int16(0)), atEnd)...)
	for _, want := range []string{"SELECT $1::int 22P02", "SELECT nothing 42703"} {
		if !slices.Contains(heard, want) {
			t.Errorf("%s is missing in %q", want, heard)
		}
	}
}

// TestShownOrNothing: what nobody could be told of does not leave.
func TestShownOrNothing(t *testing.T) {
	address := listenTelling(t, func(_ context.Context, what func() Shown) error {
		if s := what(); strings.Contains(s.Query, "secret") {
			return io.ErrShortWrite
		}
		return nil
	})
	c := enter(t, address)
	_, _ = c.Write(join(message('Q', "SELECT 1"), message('Q', "SELECT 'sec' || 'ret' AS secret")))
	if code, _, ended := c.until('D', "sec"); code != sqlstate.InsufficientPrivilege || !ended {
		t.Errorf("%q, and the connection has ended: %t", code, ended)
	}
}
