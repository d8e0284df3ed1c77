//go:build unix

package proctest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// releaseCommits has the commit of each released version.
var releaseCommits = map[string]string{
	"0.1.0": "70446cf167b30cbabd17385f98722b0dfb5f5c48",
	"0.2.0": "046d5e4d18ecfe1267b4a39b3399b6c76e3f2079",
	"0.3.0": "2f9acc6b078179d330624956afe65545dcfcbbf8",
	"0.4.0": "05c132346d90d0073fe37c405fc8b14bb05a6b87",
	"0.5.0": "5e02791fe2f7e3fd3db4934d3007c8acab65703e",
}

// ErrNoHistory is the error of [BuildRelease] in a source archive or a shallow clone. A test should skip.
var ErrNoHistory = errors.New("building a release requires git and the repository's history")

// BuildRelease returns the path of graven of a released version, such as "0.1.0". The caller must not change the file.
//
// A release is built once, in dir, and then kept in ${XDG_CACHE_HOME:-~/.cache}/graven/releases. Concurrent callers,
// also in other processes, wait for one build.
func BuildRelease(dir, version string) (string, error) {
	commit, err := commitOf(version)
	if err != nil {
		return "", err
	}
	name := fmt.Sprintf("graven-%s-%s-%s", commit, runtime.GOOS, runtime.GOARCH)
	return cachedRelease(name, func() (string, error) { return buildRelease(dir, version) })
}

// BuildDeb runs make dist for this machine, and returns the path of the .deb. An empty version means the current source.
// The package of a released version is cached as in [BuildRelease].
func BuildDeb(dir, version string) (string, error) {
	if version == "" {
		root, err := goCommand("", "list", "-m", "-f", "{{.Dir}}", "graven")
		if err != nil {
			return "", err
		}
		return makeDeb(root, filepath.Join(dir, "dist"))
	}
	commit, err := commitOf(version)
	if err != nil {
		return "", err
	}
	return cachedRelease(fmt.Sprintf("graven-%s-%s.deb", commit, runtime.GOARCH), func() (string, error) {
		source, err := unpackRelease(dir, version)
		if err != nil {
			return "", err
		}
		defer os.RemoveAll(source)
		return makeDeb(source, filepath.Join(dir, "dist-"+version))
	})
}

func makeDeb(source, dist string) (string, error) {
	cmd := exec.Command("make", "-C", source, "dist", "TARGETS=linux/"+runtime.GOARCH, "DIST="+dist, "GRAVEN_CLIENTS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("make dist: %w: %s", err, out)
	}
	found, err := filepath.Glob(filepath.Join(dist, "*.deb"))
	if len(found) != 1 {
		return "", errors.Join(err, fmt.Errorf("make dist wrote the packages %q, expected one", found))
	}
	return found[0], nil
}

// BuildTool compiles the command in a subfolder of one of the repository's folders, and returns its path in dir. If version
// is not empty, it copies the folder into the source of that release, so that the command uses the release's packages.
func BuildTool(dir, version, folder, command string) (string, error) {
	root, err := goCommand("", "list", "-m", "-f", "{{.Dir}}", "graven")
	if err != nil {
		return "", err
	}
	source, program := root, filepath.Join(dir, command+version)
	if version != "" {
		if source, err = unpackRelease(dir, version); err != nil {
			return "", err
		}
		defer os.RemoveAll(source)
		copied := filepath.Join(source, folder)
		if err := errors.Join(os.RemoveAll(copied), os.CopyFS(copied, os.DirFS(filepath.Join(root, folder)))); err != nil {
			return "", err
		}
	}
	_, err = goCommand(source, "build", "-trimpath", "-buildvcs=false", "-o", program, "./"+folder+"/"+command)
	return program, err
}

func commitOf(version string) (string, error) {
	commit, ok := releaseCommits[version]
	if !ok {
		return "", fmt.Errorf("the commit of release %q is not known; add it to releaseCommits", version)
	}
	return commit, nil
}

func buildRelease(dir, version string) (string, error) {
	source, err := unpackRelease(dir, version)
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	program := filepath.Join(dir, "graven-"+version)
	_, err = goCommand(source, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "./cmd/graven")
	return program, err
}

// unpackRelease returns a new folder in dir with the source of a release.
func unpackRelease(dir, version string) (string, error) {
	commit, err := commitOf(version)
	if err != nil {
		return "", err
	}
	root, err := goCommand("", "list", "-m", "-f", "{{.Dir}}", "graven")
	if err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(dir, "source")
	if err != nil {
		return "", err
	}
	archive := filepath.Join(source, "source.tar")
	if out, err := exec.Command("git", "-C", root, "archive", "-o", archive, commit).CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("%s: %w: %v: %s", version, ErrNoHistory, err, out), os.RemoveAll(source))
	}
	if out, err := exec.Command("tar", "-C", source, "-xf", archive).CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("unpack release %s: %w: %s", version, err, out), os.RemoveAll(source))
	}
	return source, nil
}
