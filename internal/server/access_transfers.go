package server

import "net/http"

// mayReceive refuses the n bytes that have just come, if the caller's lease has ended. The grant is verified once for
// each piece, and at intervals if the body is slow.
func (b *body) mayReceive(n int) error {
	endsPiece := (b.read+int64(n))/piece > b.read/piece
	switch {
	case b.patient: // its context is bound to the lease
		return b.lease.check()
	case endsPiece:
		return b.lease.verify(b.arrived.Context())
	}
	return b.lease.poll(b.arrived.Context())
}

// maySend aborts a response whose caller's lease has ended, after written bytes of the present message. The client sees
// a broken transfer, and cannot take it for a complete one. Short responses and the results of writes are always
// delivered. A stream checks the lease between its messages, so that it can end with the reason.
func (r *reader) maySend(written int) error {
	b := r.b
	if b.lease == nil || r.sent < piece {
		return nil
	}
	withinLongRead := written > 0 && b.lease.onlyReads()
	if b.request.Method != http.MethodGet && !withinLongRead {
		return nil
	}
	err := b.lease.verify(b.arrived.Context())
	if err != nil {
		b.cut(b.control.SetWriteDeadline)
	}
	return err
}
