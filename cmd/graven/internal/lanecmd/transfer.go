package lanecmd

// This file names and opens the places that home and a lane exchange data through. A carried folder has:
//
//	VAULT.delta                    all of home, from graven sync, for a new lane
//	lane-ID.HOME.delta, .position  the lane, for home's mirror of it
//	home-ID.delta, .position       home, for that lane's copy of it

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/lanes"
	"graven/internal/local"
)

// returnTrip is where a carried folder has home's records for one lane.
func returnTrip(dir, lane string) transport.Folder {
	return transport.Folder{Dir: dir, Name: "home-" + lane}
}

// tries keeps a transfer going through short outages of a server.
var tries = transport.Options{Patience: 3 * time.Second}

// place is a store, a server or a carried folder. One of the three is set.
type place struct {
	store, server, folder string
	vault                 string // if a server's URL names one
}

// parsePlace takes a directory that holds no store for a carried folder.
func parsePlace(text string) (p place, err error) {
	if target.IsURL(text) {
		p.server, p.vault = target.CutVault(text)
		return p, nil
	}
	dir, carried := strings.CutPrefix(text, "files:")
	if dir, err = filepath.Abs(dir); err != nil {
		return p, err
	}
	if _, err := os.Stat(dir); err != nil {
		return p, cli.WithHint(err, "Name a store, a carried folder whose drive is mounted, or a server's URL that begins with https://.")
	}
	if !carried && cli.Kept(dir) != "" {
		return place{store: dir}, nil
	}
	return place{folder: dir}, cmp.Or(cli.WantDirectory("the carried folder", dir), cli.Outside("the carried folder", dir))
}

func (p place) String() string {
	if p.folder != "" {
		return "files:" + p.folder
	}
	return p.store + p.server
}

func closing(s *store.Store, fn func() error) (err error) {
	defer func() { err = errors.Join(err, s.Close()) }()
	return fn()
}

func openSource(ctx context.Context, a *cli.App, dir string) (*store.Store, error) {
	return local.OpenWithArchive(ctx, dir, target.ArchiveReader(ctx), target.WithMemory(ctx, a, base.Options{ReadOnly: true, LockWait: a.LockWait()}))
}

// pullHome brings a device's copy of home up to date. lane is nil if the lane does not exist yet.
func pullHome(ctx context.Context, a *cli.App, from place, vault string, lane *lanes.Identity, to *delta.Mirror) error {
	switch {
	case from.server != "":
		source, err := target.Reach(a, from.server, vault)
		if err == nil {
			_, err = transport.Sync(ctx, source, to, tries)
		}
		return target.Answered(err)
	case from.folder != "":
		return pullCarried(ctx, a, from.folder, vault, lane, to)
	case cli.Same(from.store, a.Conf.Store):
		return cli.Usage("--home %s is the lane's own store; give the lane another directory with --store", from.store)
	}
	s, err := openSource(ctx, a, from.store)
	if err != nil {
		return err
	}
	return closing(s, func() error {
		v, err := s.Vault(ctx, vault)
		if err == nil {
			err = s.Unlock(ctx, vault) // the next refresh brings what this one lacks
		}
		if err == nil {
			_, err = transport.Sync(ctx, delta.SourceOf(v), to, tries)
		}
		return err
	})
}

// deliver is [transport.Folder.Deliver] with errors that name the file.
func deliver(ctx context.Context, from transport.Folder, to delta.Target) (transport.Report, error) {
	r, err := from.Deliver(ctx, to)
	if isUnusable(err) {
		err = fmt.Errorf("%s: %w", deltaFile(from.Dir, from.Name), err)
	}
	return r, err
}

func deltaFile(dir, name string) string { return filepath.Join(dir, name+".delta") }

// isUnusable reports whether an error may mean that a delta is truncated or damaged.
func isUnusable(err error) bool {
	return errors.Is(err, base.ErrInterrupted) || errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrInvalid)
}

// pullCarried prefers what a merge has left for this lane to the copy of all of home.
func pullCarried(ctx context.Context, a *cli.App, dir, vault string, lane *lanes.Identity, to *delta.Mirror) error {
	if lane == nil {
		_, err := pullWhole(ctx, dir, vault, to)
		if errors.Is(err, fs.ErrNotExist) || isUnusable(err) {
			return cli.WithHint(fmt.Errorf("%s has no complete copy of home: %w", dir, err), fmt.Sprintf(
				"At home, write one to a folder without %s.position: graven sync HOME files:DIR --vault %[1]s", vault))
		}
		return err
	}
	r, own := deliver(ctx, returnTrip(dir, lane.ID()), to)
	if !isUnusable(own) && (own != nil || r.Carried > 0) {
		return own
	}
	grew, err := pullWhole(ctx, dir, vault, to)
	// The copy of all of home is meant for new lanes, and need not fit this one.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errreason.DeltaMismatch) {
		err = nil
	}
	// That may have moved the copy, so this leaves its position again. The lane's own delta may also fit now.
	if r, own = deliver(ctx, returnTrip(dir, lane.ID()), to); own == nil && r.Carried > 0 {
		return nil
	}
	if err = cmp.Or(own, err); isUnusable(err) {
		return cli.WithHint(err, "The copy of home is not up to date. Carry the folder home, run ", notice.Run("graven lane merge FOLDER --store HOME"), " there, and refresh again.")
	}
	if err != nil || grew {
		return err
	}
	if _, err := os.Stat(deltaFile(dir, lanes.MirrorName(lane.ID(), lane.Home))); err == nil {
		// Home may have merged the same records from another drive, so the note is only about this one.
		a.Talk("note: home has not merged %s since this lane was sent to it. Carry it home, and run %s there.", cli.OneLine(dir), notice.Run("graven lane merge FOLDER --store HOME"))
	} else {
		a.Talk("note: %s has nothing new for this lane, and nothing of it waits there for a merge. "+
			"A merge brings news only for lanes that were sent, so run %s before the next trip.", cli.OneLine(dir), notice.Run("graven lane send FOLDER"))
	}
	return nil
}

// pullWhole reads what graven sync has written to a folder, and leaves it there for other devices.
func pullWhole(ctx context.Context, dir, vault string, to *delta.Mirror) (grew bool, err error) {
	delta, err := cli.OpenInput(ctx, deltaFile(dir, vault))
	if err != nil {
		return false, err
	}
	defer delta.Close() // it is only read
	before, err := to.Position(ctx)
	if err != nil {
		return false, err
	}
	r, err := to.ReadDelta(ctx, delta)
	if err != nil {
		return false, fmt.Errorf("%s: %w", deltaFile(dir, vault), err)
	}
	return r.Size > before.Size, nil
}

// advise gives the errors of a transfer advice that fits lanes.
func advise(err error) error {
	if errors.Is(err, base.ErrOtherKey) {
		return cli.WithHint(err, "Nothing was transferred. Print a vault's verifier key with: ", notice.Run("graven key --store DIR"))
	}
	return err
}

// adviseCopy is advise for a transfer of a lane.
func adviseCopy(err error) error {
	if errors.Is(err, base.ErrLost) {
		return cli.WithHint(err, "Home has received a newer copy of this lane. Use that one, and do not write to this one.\n", target.ForkedLaneHint)
	}
	return advise(err)
}
