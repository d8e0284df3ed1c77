package cli

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestTableLayout(t *testing.T) {
	var out strings.Builder
	l := (&App{Out: &out}).Listing()
	l.Table = newTable(l.App, []string{"KEY", "UNUSED", "SIZE", "TIME"})
	Must(l.Table.Add("契約書", "", ByteCount(1536), time.Unix(0, 5).In(time.FixedZone("", 3600))))
	Must(l.Table.Add("e\u0301\x1b\n", nil, ByteCount(7), time.Time{}))
	if err := l.End(io.EOF); err != io.EOF {
		t.Errorf("the listing ended with %v", err)
	}
	wantText(t, out.String(), "KEY        SIZE  TIME\n契約書  1.5 KiB  1970-01-01 00:00:00\ne\u0301\ufffd\ufffd         7 B\n")
}

func TestLongTableKeepsLateColumns(t *testing.T) {
	var out strings.Builder
	table := newTable(&App{Out: &out}, []string{"KEY", "STATE"})
	for range tableBatch {
		Must(table.Add("a"))
	}
	first := "KEY  STATE\n" + strings.Repeat("a\n", tableBatch)
	wantText(t, out.String(), first)
	Must(table.Add("b", "erased"))
	Must(table.print(true))
	wantText(t, out.String(), first+"b    erased\n")
}
