package target

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// RemovedVaults returns the names of the tombstones in a store's directory. A run with a server has no directory.
func RemovedVaults(store string) (names []string, _ error) {
	if store == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(filepath.Join(store, "removed"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if base.CheckName(e.Name()) == nil {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Tombstone returns what is left of a removed vault in the store or on the server, unverified, or nil.
func Tombstone(ctx context.Context, a *cli.App, name string) (end *retention.End, err error) {
	if !Served(a) {
		s, err := OpenWith(ctx, a, base.Options{ReadOnly: true})
		if err != nil {
			return nil, err
		}
		end, err = s.Tombstone(name)
		return end, errors.Join(err, s.Close())
	}
	end = &retention.End{}
	err = AskNode(ctx, a, http.MethodGet, "/retention/"+url.PathEscape(name)+"/end", nil, end)
	if removed := end.Removed != 0 || end.Mirror; err == nil && removed {
		return end, nil
	}
	if cli.Code(err) == cli.ExitNotFound {
		err = nil
	}
	return nil, err
}

// DropRemovedKeys destroys the keys of the local store's removed vaults in a key backup.
func DropRemovedKeys(ctx context.Context, a *cli.App, place keybackup.Place, claim keybackup.Claim) error {
	names, err := RemovedVaults(a.Conf.Store)
	for _, name := range names {
		end, failed := Tombstone(ctx, a, name)
		if end != nil {
			failed = keybackup.DropRemoved(ctx, place, end, claim)
		}
		if failed != nil {
			err = errors.Join(err, cli.WithHint(fmt.Errorf("destroying the keys of the removed vault %q: %w", name, failed), ""))
		}
	}
	return err
}
