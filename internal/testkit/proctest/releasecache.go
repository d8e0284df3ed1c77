//go:build unix

package proctest

import (
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"
	"syscall"
)

// cachedRelease returns the path of the cached program with a name. If there is none, it calls build, and keeps a copy
// of the program whose path that returns. A cache that cannot be written costs only time.
func cachedRelease(name string, build func() (string, error)) (string, error) {
	path, lock, err := lockCacheEntry(name)
	if err != nil {
		log.Printf("building %s without a cache: %v", name, err)
		return build()
	}
	defer lock.Close()
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	program, err := build()
	if err != nil {
		return "", err
	}
	if err := copyAtomically(program, path); err != nil {
		log.Printf("cannot cache %s: %v", name, err)
	}
	return program, nil
}

// lockCacheEntry waits for the exclusive use of an entry. Closing the lock releases it, as does the end of the process.
func lockCacheEntry(name string) (path string, lock *os.File, err error) {
	cache := os.Getenv("XDG_CACHE_HOME") // on macOS, os.UserCacheDir differs from the folder of the scripts in .ci
	if !filepath.IsAbs(cache) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", nil, err
		}
		cache = filepath.Join(home, ".cache")
	}
	path = filepath.Join(cache, "graven", "releases", name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", nil, err
	}
	if lock, err = os.Create(path + ".lock"); err != nil {
		return "", nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", nil, errors.Join(err, lock.Close())
	}
	return path, lock, nil
}

// copyAtomically copies a program to a cache entry whose lock the caller holds.
func copyAtomically(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	// A child that is forked meanwhile would inherit the open file, and running the copy could fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	partial, err := os.OpenFile(to+".partial", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(partial, source)
	if err = errors.Join(err, partial.Sync(), partial.Close()); err != nil {
		return errors.Join(err, os.Remove(partial.Name()))
	}
	// A crash before the rename leaves a file that the next caller overwrites. After it, the entry is complete.
	return os.Rename(partial.Name(), to)
}
