package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
)

// cutOffNode ends each stream as unavailable after a time.
type cutOffNode struct {
	after   time.Duration
	streams int
}

func (n *cutOffNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	n.streams++
	time.Sleep(n.after)
	w := httptest.NewRecorder()
	err := connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeUnavailable, errors.New("no leader")))
	return w.Result(), err
}

// A quiet log brings no record between two outages. Only a node that keeps refusing uses up the patience.
func TestFollowHasPatienceForEachOutage(t *testing.T) {
	t.Parallel()
	address, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	for lasts, streams := range map[time.Duration]int{10 * time.Second: 3, time.Minute: 10} {
		synctest.Test(t, func(t *testing.T) {
			node := &cutOffNode{after: lasts}
			c, err := client.New(client.Options{URL: address, Vault: "main", State: client.NoState, VKey: vkey, HTTP: &http.Client{Transport: node}})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			for _, err := range c.Follow(ctx, 0) {
				if err == nil || node.streams != streams {
					t.Errorf("%d streams of %v, expected %d: %v", node.streams, lasts, streams, err)
				}
			}
		})
	}
}

func TestFollowYieldsRecordsWithTheirOps(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, "")
	first := mustCommit(t, c, put("a", "1")).Seq
	last := mustCommit(t, c, wideTx(100)).Seq
	var got []string
	for r, err := range c.Follow(t.Context(), first) {
		if err != nil {
			t.Fatal(err)
		}
		if alone, err := c.Record(t.Context(), r.Seq); err != nil || !reflect.DeepEqual(r, alone) {
			t.Errorf("got %+v, but Record gives %+v, %v", r, alone, err)
		}
		ops, err := c.OpsOf(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		if got = append(got, fmt.Sprint(r.Seq, " ", r.Record.Kind, " ", len(ops))); r.Seq == last {
			break
		}
	}
	if want := []string{"2 tx 1", "3 commit 0", "4 tx 100"}; !slices.Equal(got, want) {
		t.Errorf("got %q, expected %q", got, want)
	}
}
