package syncx

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSignalAndClosedDoNotWait(t *testing.T) {
	wake := make(chan struct{}, 1)
	Signal(wake)
	Signal(wake)
	if len(wake) != 1 {
		t.Errorf("%d signals wait, expected 1", len(wake))
	}
	done := make(chan struct{})
	before := Closed(done)
	close(done)
	if before || !Closed(done) {
		t.Errorf("Closed is %t before the close, and %t after it", before, Closed(done))
	}
}

func TestEachKeepsItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := Each(t.Context(), 2, make([]int, 3), func(context.Context, int) error {
			time.Sleep(time.Second)
			return nil
		})
		if err != nil || time.Since(start) != 2*time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}

func TestEachStopsAtTheFirstError(t *testing.T) {
	var calls atomic.Int32
	err := Each(t.Context(), 2, []error{nil, io.ErrClosedPipe, nil}, func(ctx context.Context, failure error) error {
		calls.Add(1)
		if failure != nil {
			return failure
		}
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, io.ErrClosedPipe) || calls.Load() != 2 {
		t.Errorf("after %d calls: %v", calls.Load(), err)
	}
}
