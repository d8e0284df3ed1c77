package mesh

import (
	"context"
	"net/http"

	"graven/internal/util/timex"
)

// HTTP/2 interleaves the streams of a connection, but TCP sends bytes in the order in which they were written. On a slow
// network, the megabyte that one transfer may have waiting in the socket keeps the frames back for seconds. So transfers
// have a second connection to each peer. To the peer it is a connection like any other, on which no frames come.

// keepBulk keeps the second connection until ctx ends.
func (l *link) keepBulk(ctx context.Context) {
	for pause := firstPause; ; pause = min(2*pause, l.peer.mesh.o.Retry) {
		if bulk, err := l.peer.connectTo(ctx, l.address); err == nil {
			l.bulk.Store(bulk)
			_ = bulk.watch(ctx) // if the peer is gone, the first connection says so
			l.bulk.Store(nil)
			bulk.close()
		}
		if timex.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// connFor returns the connection that a request takes. Without a second one, or while that is full, it is the first.
func (l *link) connFor(req *http.Request) *http.ClientConn {
	if bulk := l.bulk.Load(); bulk != nil && l.peer.mesh.o.Bulk(req) && bulk.conn.Available() > spareRequests {
		return bulk.conn
	}
	return l.conn
}
