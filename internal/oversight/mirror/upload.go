package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// answer is what a request gets. Errors of another type are the mirror's own trouble.
type answer struct {
	status int
	kind   string
	body   string
}

func (a *answer) Error() string { return fmt.Sprintf("status %d: %s", a.status, a.body) }

const plainText = "text/plain; charset=utf-8"

func refusal(status int, format string, args ...any) error {
	return &answer{status, plainText, fmt.Sprintf(format+"\n", args...)}
}

var (
	errRoom   = refusal(http.StatusServiceUnavailable, "the mirror is out of resources; try again later")
	errValues = refusal(http.StatusServiceUnavailable, "the mirror has the entries, but not yet the values that they refer to; try again later, and contact the mirror's operator if this persists")

	// The log should try again, because a repair may cure it.
	errDamagedValues = refusal(http.StatusServiceUnavailable, "the mirror has the entries, but the vault's records or values failed verification; run graven check on the vault, and on the mirror's copy")
)

const (
	maxOverlap = 32 * merkle.TileWidth // entries that an upload may bring again: those of one request
	saveEvery  = 64                    // packages of a longer one
)

// goOn says where an upload goes on to a checkpoint.
func (m *Mirror) goOn(status int, l *logCopy, to checkpoint) error {
	return &answer{status, tlog.InfoType, string(tlog.Info{Size: to.Size, Next: l.received.Load().Size(), Ticket: m.ticket(to.note)}.Encode())}
}

// upload takes the body of add-entries and returns the lines of the cosignatures.
func (m *Mirror) upload(ctx context.Context, in *body) ([]byte, error) {
	u, err := tlog.ReadUpload(in)
	if err != nil {
		return nil, refusal(http.StatusBadRequest, "%v", err)
	}
	l := m.logs[tlog.OriginHash(u.Origin)]
	if l == nil {
		return nil, refusal(http.StatusNotFound, "the log %.300q is not known here", u.Origin)
	}
	to, err := m.goal(l, u)
	if err != nil {
		return nil, err
	}
	start := u.Start
	for n := 1; start < u.End && err == nil; n++ {
		in.next()
		if err = l.take(in, start, u.PackageEnd(start), to.Checkpoint); err == nil {
			start = u.PackageEnd(start)
		}
		if err == nil && n%saveEvery == 0 {
			err = l.save()
		}
	}
	in.end()
	switch err = cmp.Or(l.save(), err); {
	case errors.Is(err, tlog.ErrFormat) && start > u.Start:
		return nil, m.goOn(http.StatusAccepted, l, to)
	case errors.Is(err, tlog.ErrFormat) && !errors.Is(err, errRoom):
		return nil, refusal(http.StatusBadRequest, "%v", err)
	case err != nil:
		return nil, err
	}
	if err := m.holdValues(ctx, l, to.Checkpoint); err != nil {
		return nil, err
	}
	lines, err := l.cosign(to, m.cosigners, m.now())
	if errors.Is(err, errPassed) {
		err = m.goOn(http.StatusConflict, l, m.newest(l))
	}
	return lines, err
}

// goal is the checkpoint that an upload goes to, if it may begin.
func (m *Mirror) goal(l *logCopy, u tlog.Upload) (checkpoint, error) {
	to := m.newest(l)
	if err := l.usable(); err != nil || to.note == nil {
		return to, cmp.Or(err, refusal(http.StatusUnprocessableEntity, "no checkpoint of %q is pending: call add-checkpoint first", l.origin))
	}
	if past := m.redeem(u.Ticket); past.Origin == l.origin && past.Size == u.End && to.Size != u.End {
		to = past
	}
	last := l.cosigned.Load()
	if last != nil && last.Size == u.End && to.Size != u.End { // needs no ticket, whatever is pending
		to = last.checkpoint
	}
	if to.Size != u.End || last != nil && u.End < last.Size {
		return to, m.goOn(http.StatusConflict, l, m.newest(l))
	}
	if next := l.received.Load().Size(); u.Start > next || min(next, u.End)-u.Start > maxOverlap {
		return to, m.goOn(http.StatusConflict, l, to)
	}
	return to, nil
}

// take reads a package, and keeps its entries if they are under a checkpoint.
func (l *logCopy) take(in io.Reader, start, end uint64, head proof.Checkpoint) error {
	p, err := tlog.ReadPackage(in, int(end-start))
	if err != nil {
		return err
	}
	entries, err := tlog.Entries(p.Entries)
	if err != nil {
		return err
	}
	var before []merkle.Hash // in the same bundle
	if width := int(start % merkle.TileWidth); width > 0 {
		if before, err = l.tile(merkle.TileID{Index: start / merkle.TileWidth}, width); err != nil {
			return l.refuse(err)
		}
	}
	leaves := leavesOf(entries)
	if err := merkle.VerifySubtree(start-uint64(len(before)), end, head.Size, merkle.RootOf(slices.Concat(before, leaves)), head.Root, p.Path); err != nil {
		return refusal(http.StatusUnprocessableEntity, "entries %d to %d are not proven to belong to %q at size %d: %v", start, end-1, l.origin, head.Size, err)
	}
	return l.add(start, entries, leaves)
}
