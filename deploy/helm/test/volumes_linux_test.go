package charttest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	core "k8s.io/api/core/v1"
)

// volume prepares a pod's volume as the kubelet does, and returns its directory.
func (s *site) volume(v core.Volume, fsGroup int) string {
	s.t.Helper()
	if claim := v.PersistentVolumeClaim; claim != nil {
		dir := s.claimDir(claim.ClaimName)
		must(s.t, applyFSGroup(dir, fsGroup, 0o660)) // at every start, as with fsGroupChangePolicy Always
		return dir
	}
	// The files of Secrets belong to root. They are in a hidden directory, behind two symbolic links.
	dir := s.newDir()
	must(s.t, os.Symlink("..2026_01_01", filepath.Join(dir, "..data")))
	for _, source := range v.Projected.Sources {
		for _, item := range source.Secret.Items {
			content, ok := s.secrets[source.Secret.Name][item.Key]
			if !ok {
				s.t.Fatalf("there is no Secret %s with the key %s", source.Secret.Name, item.Key)
			}
			name := filepath.Join(dir, "..2026_01_01", item.Path)
			must(s.t, os.MkdirAll(filepath.Dir(name), 0o755))
			must(s.t, os.WriteFile(name, content, 0o600))
			must(s.t, os.Chmod(name, fs.FileMode(*v.Projected.DefaultMode)))
			top, _, _ := strings.Cut(item.Path, "/")
			if err := os.Symlink("..data/"+top, filepath.Join(dir, top)); !errors.Is(err, fs.ErrExist) {
				must(s.t, err)
			}
		}
	}
	must(s.t, applyFSGroup(dir, fsGroup, 0o440))
	return dir
}

// applyFSGroup gives every file to the group and adds the permissions in add. Directories also become
// searchable and setgid. Owners and the targets of symbolic links stay as they are.
func applyFSGroup(dir string, group int, add fs.FileMode) error {
	return filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil {
			err = os.Lchown(name, -1, group)
		}
		switch {
		case err != nil, info.Mode()&fs.ModeSymlink != 0:
		case info.IsDir():
			err = os.Chmod(name, info.Mode()|add|0o110|fs.ModeSetgid)
		default:
			err = os.Chmod(name, info.Mode()|add)
		}
		if errors.Is(err, fs.ErrNotExist) && name != dir {
			return nil // another pod is using the volume
		}
		return err
	})
}

func (s *site) claimDir(name string) string { return filepath.Join(s.dir, "claims", name) }

// provision creates a claim's volume, as a fresh ext4 file system, unless it exists.
func (s *site) provision(name string) {
	s.t.Helper()
	if _, err := os.Stat(s.claimDir(name)); err != nil {
		must(s.t, os.MkdirAll(s.claimDir(name), 0o755))
		must(s.t, os.Mkdir(filepath.Join(s.claimDir(name), "lost+found"), 0o700))
	}
}

// mount builds the root directory of a container, in which links take the place of bind mounts.
func (s *site) mount(c core.Container, podName string, volumes map[string]string) string {
	s.t.Helper()
	root := s.newDir()
	for _, m := range c.VolumeMounts {
		at := filepath.Join(root, m.MountPath)
		must(s.t, os.MkdirAll(filepath.Dir(at), 0o755))
		source, err := filepath.EvalSymlinks(filepath.Join(volumes[m.Name], strings.ReplaceAll(m.SubPathExpr, "$(POD_NAME)", podName)))
		must(s.t, err)
		if m.SubPathExpr != "" {
			must(s.t, os.Link(source, at))
		} else {
			must(s.t, os.Symlink(source, at))
		}
	}
	return root
}
