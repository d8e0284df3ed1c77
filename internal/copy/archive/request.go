package archive

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
)

// transfer fills p.next. It asks the source again if that could not read a file, or if a large upload has another step.
func (p *pass) transfer(from backup.Source) error {
	partial := p.last.index != nil && len(p.last.Missing) > 0
	for {
		p.nextStep = noStep
		source := &backupwire.Watched{}
		switch err := p.receive(from, source, partial); {
		case p.ctx.Err() != nil:
			return p.ctx.Err()
		case errors.Is(err, errAgain):
			p.step = p.nextStep
		case !partial && source.Caused(err) && !errors.Is(err, base.ErrConflict):
			partial = true
		default:
			return err
		}
		for _, stored := range p.stored {
			if strings.HasPrefix(stored.Key, sealedFolder) {
				p.extra[stored.Key] = stored
			}
		}
	}
}

// request says what the archive has. A file with too many pieces is asked for again, so that they can be merged.
func (p *pass) request(partial bool) ([]byte, error) {
	r := backupwire.Request{
		Version: backupwire.Version, States: map[string][]byte{}, Extra: slices.Sorted(maps.Keys(p.extra)),
		Archive: &backupwire.ArchiveRequest{Survey: p.options.Verify},
	}
	if partial {
		r.Partial = &backupwire.Partial{States: map[string][]byte{}, Skip: slices.Sorted(maps.Keys(p.postponed))}
	}
	x, again := p.last.index, maps.Clone(p.lacks)
	if x == nil {
		return json.Marshal(r)
	}
	r.Manifest, r.Archive.Survey = x.Manifest, p.options.Verify || p.now().Sub(x.Surveyed).Abs() >= surveyEvery
	for name := range x.Missing {
		if !p.postponed[name] {
			again[name] = true
		}
	}
	for _, f := range x.Files {
		if f.State != nil && (len(f.Parts) >= maxPieces || f.resumed() == nil) || f.isDisplaced() && !p.postponed[f.Name] {
			again[f.Name] = true
		}
		if f.State == nil {
			continue
		}
		if !p.options.Verify && (!isBlock(f.Name) || !again[f.Name]) {
			r.States[f.Name] = f.State
		}
		if partial && isBlock(f.Name) && !p.lacks[f.Name] {
			r.Partial.States[f.Name] = f.State
		}
	}
	r.Lacks = slices.Sorted(maps.Keys(again))
	return json.Marshal(r)
}
