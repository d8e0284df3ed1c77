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
		v.below(roots[i].tree)
	}
	return ctx.Err()
}

// pageVerifier is one run of VerifyPages.
type pageVerifier struct {
	ctx    context.Context
	pages  *pages
	report func(Ref, error)
}

// below verifies the pages that the links from c down lead to, which it hashes together. It returns what lies there
// in files; Oldest is the greatest number if there is nothing.
func (v *pageVerifier) below(c child) Place {
	links := appendLinks(nil, c)
	if len(links) == 0 {
		return Place{Oldest: NoFile}
	}
	var read scratch
	defer read.release()
	pages, failed := make([]*page, len(links)), make([]error, len(links))
	t := takeTools()
	for i, link := range links {
		if link.kind == kindHeld {
			pages[i] = link.heldPage()
		} else if failed[i] = v.ctx.Err(); failed[i] == nil {
			if pages[i], failed[i] = v.pages.read(t, link.place().Ref, &read); failed[i] == nil {
				t.addPacked(pages[i].root())
			}
		}
	}
	t.run()
	t.release()
	all := Place{Oldest: NoFile}
	for i := range links {
		at := v.page(&links[i], pages[i], failed[i])
		all.Oldest, all.Bytes = min(all.Oldest, at.Oldest), all.Bytes+at.Bytes
	}
	return all
}

// appendLinks appends the links from c down, in order.
func appendLinks(links []child, c child) []child {
	switch {
	case c.isLink():
		return append(links, c)
	case c.height < bandHeights:
		return links
	}
	left, right, _ := c.split()
	return appendLinks(appendLinks(links, left), right)
}

// page verifies the page of a link, or reports why it could not be read. It returns what lies in files from there down.
func (v *pageVerifier) page(link *child, p *page, err error) Place {
	if link.kind == kindHeld {
		return v.below(p.root())
	}
	at := link.place()
	if err == nil {
		err = p.fits(link)
	}
	if err == nil {
		got := v.below(p.root())
		if got = (Place{at.Ref, min(got.Oldest, at.File), got.Bytes + uint64(at.Len)}); got != at {
			err = fmt.Errorf("%w: %v: its subtree has %d bytes starting in file %d, expected %d starting in file %d",
				ErrPage, at.Ref, got.Bytes, got.Oldest, at.Bytes, at.Oldest)
		}
	}
	if err != nil && v.ctx.Err() == nil {
		v.report(at.Ref, err)
	}
	return at
}
