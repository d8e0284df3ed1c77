package cli

// This file has the advice that names files of the store.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"graven/internal/format/notice"
	"graven/internal/util/platform"
)

// RescueCommand returns the command that extracts the vault's intact values. It writes them into the working directory,
// because no erasure would find them in the vault's folder.
func (a *App) RescueCommand() string {
	store := a.Conf.Store
	if a.Conf.Server != "" {
		store = "STORE"
	}
	return "sh " + Quote(OneLine(filepath.Join(store, "vaults", a.Conf.Vault, "rescue.sh"))) + " rescued"
}

// RepairHint says what to do about a damaged log or block.
func (a *App) RepairHint() notice.Notice {
	return notice.Of("Restore the damaged files with: ", notice.Run("graven repair --from BACKUP"), "\nIf you have no backup, save what is intact with: "+a.RescueCommand())
}

// EmptiedOutput returns a sentence if standard output is an empty file. A shell empties the file of a redirection before
// the command can refuse, so repeating a command loses the key that it printed the first time.
func (a *App) EmptiedOutput() string {
	if file, is := a.Out.(*os.File); is {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
			return "The file after > is now empty, so redirect the following command to it. "
		}
	}
	return ""
}

// awaitsAdoption reports whether a local vault was restored and nothing shows that it has lost records, unless the run is
// itself an adoption.
func (a *App) awaitsAdoption() bool {
	has := func(mark string) bool {
		_, err := os.Stat(filepath.Join(a.Conf.Store, "vaults", a.Conf.Vault, "meta", "host", mark))
		return err == nil
	}
	cmd := a.root().line.cmd
	return cmd != nil && cmd.Name() != "adopt" && a.Conf.Server == "" && has("restored") && !has("newest") && !has("mirror")
}

// ownerHint returns advice if a command of the store's owner was denied because someone else owns a file in the store.
// That happens after root has copied or edited one.
func (a *App) ownerHint(err error) string {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) || !filepath.IsLocal(denied.Path) || a.Conf.Server != "" {
		return ""
	}
	me := os.Geteuid()
	if uid, known := ownerOf(a.Conf.Store); !known || uid != me {
		return ""
	}
	stranger := ""
	for name := denied.Path; name != "."; name = filepath.Dir(name) { // the engine names files relative to the store
		if uid, known := ownerOf(filepath.Join(a.Conf.Store, name)); known && uid != me {
			stranger = filepath.Join(a.Conf.Store, name)
		}
	}
	if stranger == "" {
		return ""
	}
	name := strconv.Itoa(me)
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	return fmt.Sprintf("%s belongs to another user. To give the store's files back to its owner, run as root: chown -R -H %s %s",
		OneLine(stranger), Quote(name), Quote(OneLine(a.Conf.Store)))
}

func ownerOf(name string) (uid int, known bool) {
	info, err := os.Stat(name)
	if err != nil {
		return 0, false
	}
	uid, _, known = platform.Owner(info)
	return uid, known
}
