package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestBackupRestoreAdopt goes the whole way, twice: the second backup is an
// incremental one.
func TestBackupRestoreAdopt(t *testing.T) {
	ctx := context.Background()
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	first := s.Backup(target, backup.Options{WithKeys: true})
	if first.Before != 0 || first.Written != first.Bytes {
		t.Errorf("a first backup: %+v", first)
	}
	if again := s.Backup(target, backup.Options{}); again.Written > first.Written/2 || !again.Keys {
		t.Errorf("a backup of the same again wrote %d of %d bytes, keys %v", again.Written, again.Bytes, again.Keys)
	}
	s.Grow(2)
	s.Grow(3)
	second := s.Backup(target, backup.Options{})
	if second.Before != first.Size || second.Size <= first.Size || second.Written >= second.Bytes {
		t.Errorf("an incremental backup: %+v after %+v", second, first)
	}
	want := vaulttest.ValuesOf(t, s.Vault)
	s.Close()

	disk, err := vaulttest.Restored(backup.In(target), false)
	if err != nil {
		t.Fatal(err)
	}
	r := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(disk, 4)}
	r.Reopen()
	st := r.Vault.Status()
	if st.Writable || !strings.Contains(st.Why.Text, "graven adopt") || st.Root != second.Root {
		t.Errorf("a restored vault says %+v", st)
	}
	if got := vaulttest.ValuesOf(t, r.Vault); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the restored vault holds %d keys that are not the %d of the original", len(got), len(want))
	}
	if _, err := vaulttest.CommitGroup(r.Vault, vaulttest.Put("x", "y")); !errors.Is(err, base.ErrReadOnly) {
		t.Errorf("a restored vault takes a write: %v", err)
	}
	report, err := r.Store.Adopt(ctx, "main", vault.AdoptOptions{Newest: r.Vault.View().Note()})
	if err != nil {
		t.Fatal(err)
	}
	if report.From != second.Size || report.Size != second.Size+1 || report.Epoch != 1 {
		t.Errorf("adopted: %+v", report)
	}
	r.Vault = r.Main()
	r.Group(vaulttest.Put("x", "y"))
	if _, err := r.Store.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true}); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a writable vault is adopted: %v", err)
	}
	if st := r.Vault.Status(); st.Epoch != 1 {
		t.Errorf("epoch %d behind an adoption", st.Epoch)
	}
	r.Close()
	if rep := vaulttest.CheckAll(t, disk, false); len(rep.Findings) > 0 {
		t.Errorf("check finds %v", rep.Findings)
	}
	r.Reopen()
	if st := r.Vault.Status(); !st.Writable || st.Epoch != 1 {
		t.Errorf("after the next open: %+v", st)
	}
	third := r.Backup(fsx.NewMem(), backup.Options{})
	if third.Size != r.Vault.View().Size() {
		t.Errorf("a backup of the adopted vault: %+v", third)
	}
	r.Close()
}

// TestBackupFolderIsAVault: the folder itself, put into a store, opens, checks
// clean, and cannot be written.
func TestBackupFolderIsAVault(t *testing.T) {
	mem, disk := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	for _, folder := range []string{"vaults", "vaults/main"} {
		if err := disk.Mkdir(folder, false); err != nil {
			t.Fatal(err)
		}
	}
	s.Backup(fsx.Under(disk, "vaults/main"), backup.Options{WithKeys: true})
	s.Grow(2)
	s.Backup(fsx.Under(disk, "vaults/main"), backup.Options{})
	s.Close()
	r := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(disk, 4)}
	r.Reopen()
	if st := r.Vault.Status(); st.Writable {
		t.Error("a backup's folder can be written")
	}
	r.Close()
	if rep := vaulttest.CheckAll(t, disk, false); len(rep.Findings) > 0 {
		t.Errorf("check finds %v", rep.Findings)
	}
}

// memStream keeps a backup stream in memory.
type memStream struct {
	names []string
	files []*bytes.Buffer
	next  int
}

func (m *memStream) File(name string, _ int64, _ bool) (io.Writer, error) {
	m.names = append(m.names, name)
	m.files = append(m.files, &bytes.Buffer{})
	return m.files[len(m.files)-1], nil
}

func (m *memStream) Next() (string, io.Reader, error) {
	if m.next == len(m.names) {
		return "", nil, io.EOF
	}
	m.next++
	return m.names[m.next-1], bytes.NewReader(m.files[m.next-1].Bytes()), nil
}

func TestBackupStream(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	m := &memStream{}
	r, err := backup.ToStream(context.Background(), s.Store, "main", m, backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := vaulttest.ValuesOf(t, s.Vault)
	s.Close()
	disk, err := vaulttest.Restored(m, false)
	if err != nil {
		t.Fatal(err)
	}
	v := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(disk, 4)}
	v.Reopen()
	if got := vaulttest.ValuesOf(t, v.Vault); fmt.Sprint(got) != fmt.Sprint(want) || v.Vault.View().Size() != r.Size {
		t.Error("the restored vault is another")
	}
	// The key was left behind: an adoption asks for it.
	if _, err := v.Store.Adopt(context.Background(), "main", vault.AdoptOptions{NothingNewer: true}); !errors.Is(err, base.ErrReadOnly) {
		t.Errorf("adopted without a key: %v", err)
	}
	key := string(bytes.TrimSpace(vaulttest.ReadAll(s.Host.Disk, "vaults/main/"+vaultdir.LogKey)))
	if _, err := v.Store.Adopt(context.Background(), "main", vault.AdoptOptions{NothingNewer: true, Keys: []string{key}}); err != nil {
		t.Error(err)
	}
	v.Close()
	for cut := range len(m.names) {
		short := &memStream{names: m.names[:cut], files: m.files[:cut]}
		disk, err := vaulttest.Restored(short, false)
		if missing := m.names[cut:]; err == nil && len(missing) > 0 && !backup.MadeAgain(missing[0]) {
			t.Errorf("a stream without %v is restored", missing)
		}
		if entries, _ := disk.ReadDir("vaults"); err != nil && len(entries) > 0 {
			t.Errorf("a refused restore leaves %v", entries)
		}
	}
}

// TestManifest: what parses is written again as the same bytes; any flipped byte is refused.
func TestManifest(t *testing.T) {
	tally.FromCI(t)
	target := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	s.Backup(target, backup.Options{})
	text := vaulttest.ReadAll(target, backup.ManifestFile)
	m, err := backup.ParseManifest(text)
	if err != nil || !bytes.Equal(vaulttest.Text(m), text) {
		t.Fatalf("%v\n%s", err, text)
	}
	for i := range text {
		bad := bytes.Clone(text)
		bad[i] ^= 1
		if _, err := backup.ParseManifest(bad); err == nil {
			t.Fatalf("a manifest with byte %d flipped is accepted", i)
		}
		if _, err := backup.ParseManifest(text[:i]); err == nil {
			t.Fatalf("a manifest of %d bytes is accepted", i)
		}
	}
	for _, name := range []string{
		"../x", "log/../../x", "/etc/passwd", "wal/wal-00000000", "backup.txt", "log/log-0", "log/current", "meta/keys/priv/x", ".lock",
		"meta/keys/pub/x.vkey", "meta/keys/priv/y.skey", "blocks/sealed/.x/y.blk", "blocks/open/up-" + record.IDOf(nil).Hex(), "blocks/open/main-1.blk", backup.SealedBlock(record.ID{1}),
	} {
		bad := *m
		bad.Files = []backup.BackedUp{{Name: name, Hash: record.IDOf(nil)}}
		if _, err := backup.ParseManifest(vaulttest.Text(&bad)); err == nil {
			t.Errorf("a manifest may list %q", name)
		}
	}
}

// TestOtherVersionsOfManifests are refused, and by the next backup too.
func TestOtherVersionsOfManifests(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	defer s.Close()
	for version, c := range map[string]struct {
		says string
		is   error
	}{"1": {"only pre-release builds wrote", base.ErrInvalid}, "3": {"supports only version 2", base.ErrUnsupported}} {
		target := fsx.NewMem()
		s.Backup(target, backup.Options{})
		text := rehashed("# graven-backup " + version + "\n" + strings.TrimPrefix(string(vaulttest.ReadAll(target, backup.ManifestFile)), backup.ManifestHead))
		vaulttest.RewriteFile(t, target, backup.ManifestFile, []byte(text))
		_, restoring := vaulttest.Restored(backup.In(target), false)
		_, backing := backup.Run(context.Background(), s.Store, "main", target, backup.Options{})
		for _, err := range []error{restoring, backing} {
			if !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("version %s: %v", version, err)
			}
		}
		if string(vaulttest.ReadAll(target, backup.ManifestFile)) != text {
			t.Errorf("version %s was changed", version)
		}
	}
}

// TestBackupWithoutCosigner: a vault may lack its second key; its backup does too.
func TestBackupWithoutCosigner(t *testing.T) {
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Close()
	if err := mem.Remove("vaults/main/" + vaultdir.CosignerKey); err != nil {
		t.Fatal(err)
	}
	s.Reopen()
	r := s.Backup(target, backup.Options{WithKeys: true})
	if len(r.Notes) != 1 || !r.Keys {
		t.Errorf("%+v", r)
	}
	s.Close()
	if _, err := vaulttest.Restored(backup.In(target), true); err != nil {
		t.Error(err)
	}
	if info, err := target.Stat(vaultdir.LogKey); err != nil || !info.Private {
		t.Errorf("the key in the backup: %+v %v", info, err)
	}
	if err := mem.Remove("vaults/main/" + vaultdir.LogKey); err != nil {
		t.Fatal(err)
	}
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 3), o)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Run(context.Background(), store, "main", fsx.NewMem(), backup.Options{WithKeys: true}); err == nil {
		t.Error("a backup with keys that are not there")
	}
	if _, err := backup.Run(context.Background(), store, "main", fsx.NewMem(), backup.Options{}); err != nil {
		t.Error(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestBackupHeals: an artifact that rotted in an open block and has a second copy
// stands sound in the backup.
func TestBackupHeals(t *testing.T) {
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("k", "to be hurt"))
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	name := "vaults/main/blocks/open/main-00000000.blk"
	i := bytes.Index(vaulttest.ReadAll(mem, name), []byte("to be hurt"))
	f, err := mem.Open(name, fsx.ReadWrite)
	if err == nil {
		_, err = f.WriteAt([]byte("T"), int64(i))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Run(context.Background(), s.Store, "main", fsx.NewMem(), backup.Options{}); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "main-00000000.blk, offset") {
		t.Errorf("a damaged artifact: %v", err)
	}
	s.Group(vaulttest.Put("again", "to be hurt")) // whoever brings the value again heals it
	if r := s.Backup(target, backup.Options{}); len(r.Notes) != 1 {
		t.Errorf("%+v", r)
	}
	s.Close()
	disk := vaulttest.MustRestore(t, target)
	if text := string(vaulttest.ReadAll(disk, name)); !strings.Contains(text, "to be hurt") {
		t.Errorf("the backup holds %q", text)
	}
}
