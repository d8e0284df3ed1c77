package cluster

import (
	"io"
	"sync"
	"sync/atomic"

	"graven/internal/format/record"
)

// A group is decided when a majority has its chunk blocks. So a slower follower may have to apply the group while the
// leader is still bringing it a block. Fetching that block would start again from its first byte, over the same slow
// link, and every vault of the shard would wait for it.

// arrivalTicks is how long a block may bring no bytes before it is fetched from elsewhere.
const arrivalTicks = 20

// arrivals are the chunk blocks that are being brought to a replica. The zero value is ready.
type arrivals struct{ blocks sync.Map } // record.ID → *arrival

// arrival is the body of a request that brings a block.
type arrival struct {
	io.ReadCloser
	moved atomic.Bool   // bytes came since the last look
	ended chan struct{} // closed when the block was taken or refused
}

func (a *arrival) Read(p []byte) (int, error) {
	n, err := a.ReadCloser.Read(p)
	a.moved.Store(true)
	return n, err
}

// watch returns the body to read a block from. Call end when the block was taken or refused.
func (as *arrivals) watch(id record.ID, body io.ReadCloser) (watched io.ReadCloser, end func()) {
	a := &arrival{ReadCloser: body, ended: make(chan struct{})}
	as.blocks.Store(id, a)
	return a, func() {
		as.blocks.CompareAndDelete(id, a)
		close(a.ended)
	}
}

// await waits for a block while its bytes keep coming, and reports whether a transfer of it has ended.
func (as *arrivals) await(n *Node, id record.ID) bool {
	found, ok := as.blocks.Load(id)
	if !ok {
		return false
	}
	a := found.(*arrival)
	for {
		a.moved.Store(false)
		select {
		case <-a.ended:
			return true
		case <-n.ctx.Done():
			return false
		case <-n.host.After(arrivalTicks * n.opts.Tick):
			if !a.moved.Load() {
				return false
			}
		}
	}
}
