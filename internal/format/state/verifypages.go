package state

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
)

// VerifyPages reads all pages below the map, past the cache, computes every
// hash, live count and height anew and holds it against what stands above it.
// It reports each page that is not as it should be, and does not look further
// below one that cannot be read. The error is that of ctx.
func (m Map) VerifyPages(ctx context.Context, report func(Ref, error)) error {
	return m.VerifyOtherPages(ctx, nil, report)
}

// Intact has the digests of the links to subtrees in which no damage was found. It is for Maps on one set of files,
// which share most of their pages. Pages of leaves are left out, because there are ten times as many.
type Intact map[[sha256.Size / 2]byte]struct{}

// VerifyOtherPages is [Map.VerifyPages] without the subtrees in intact, to which it adds. intact may be nil.
func (m Map) VerifyOtherPages(ctx context.Context, intact Intact, report func(Ref, error)) error {
	v := pageVerifier{ctx: ctx, pages: m.pages(), report: report, intact: intact}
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
	intact Intact
	failed int // pages that were reported
}

// digestOf returns the key of a link in intact, and false if such a link is not kept there.
func (v *pageVerifier) digestOf(link *child) (digest [sha256.Size / 2]byte, kept bool) {
	if v.intact == nil || link.kind != kindFiled || link.height < bandHeights {
		return digest, false
	}
	sum := sha256.Sum256(link.bytes())
	return [sha256.Size / 2]byte(sum[:]), true
}

// below verifies the pages that the links from c down lead to, which it hashes together. It returns what lies there
// in files; Oldest is the greatest number if there is nothing.
func (v *pageVerifier) below(c child) Place {
	all := Place{Oldest: NoFile}
	links := slices.DeleteFunc(appendLinks(nil, c), func(link child) bool {
		digest, kept := v.digestOf(&link)
		if _, known := v.intact[digest]; !kept || !known {
			return false
		}
		all.Oldest, all.Bytes = min(all.Oldest, link.place().Oldest), all.Bytes+link.place().Bytes
		return true
	})
	if len(links) == 0 {
		return all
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
	at, failedBefore := link.place(), v.failed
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
		v.failed++
		v.report(at.Ref, err)
	}
	if digest, kept := v.digestOf(link); kept && v.failed == failedBefore && v.ctx.Err() == nil {
		v.intact[digest] = struct{}{}
	}
	return at
}
