package state

import (
	"context"
	"fmt"
)

// VerifyPages reads all pages below the map, past the cache, computes every
// hash, live count and height anew and holds it against what stands above it.
// It reports each page that is not as it should be, and does not look further
// below one that cannot be read. The error is that of ctx.
func (m Map) VerifyPages(ctx context.Context, report func(Ref, error)) error {
	v := pageVerifier{ctx: ctx, pages: m.pages(), report: report}
	roots := m.roots()
	for i := range roots {
		v.child(roots[i].tree)
	}
	return ctx.Err()
}

// pageVerifier is one run of VerifyPages.
type pageVerifier struct {
	ctx    context.Context
	pages  *pages
	report func(Ref, error)
}

// child verifies from c down. It returns what lies below in files, itself
// included; Oldest is the greatest number if there is none.
func (v *pageVerifier) child(c child) Place {
	switch {
	case c.kind == kindHeld:
		return v.child(c.heldPage().root())
	case c.kind == kindFiled:
		return v.filed(&c)
	case c.height < bandHeights:
		return Place{Oldest: NoFile}
	}
	left, right, _ := c.split()
	l, r := v.child(left), v.child(right)
	return Place{Oldest: min(l.Oldest, r.Oldest), Bytes: l.Bytes + r.Bytes}
}

func (v *pageVerifier) filed(c *child) Place {
	at := c.place()
	if v.ctx.Err() != nil {
		return at
	}
	p, err := v.pages.readHashed(at.Ref)
	if err == nil {
		err = p.fits(c)
	}
	if err != nil {
		v.report(at.Ref, err)
		return at
	}
	got := v.child(p.root())
	got = Place{at.Ref, min(got.Oldest, at.File), got.Bytes + uint64(at.Len)}
	if got != at && v.ctx.Err() == nil {
		v.report(at.Ref, fmt.Errorf("%w: %v: its subtree has %d bytes starting in file %d, expected %d starting in file %d",
			ErrPage, at.Ref, got.Bytes, got.Oldest, at.Bytes, at.Oldest))
	}
	return at
}
