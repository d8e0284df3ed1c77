package signer

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/storage/fsx"
)

// keyFolder has the keys in a signer's folder. Keys are added while the signer runs, but never removed: a vault that
// lost its key in the middle of a write would have to be reopened.
type keyFolder struct {
	dir     fsx.Dir
	options base.Options
	devices bool // references are loaded

	loading sync.Mutex
	read    map[string][]byte // guarded by loading: the files as they were last read, so that each is decrypted once

	mu     sync.RWMutex
	byName map[string]*key        // by NAME+HHHHHHHH
	names  []string               // in the order in which they were loaded
	turns  map[string]*sync.Mutex // by origin; held from the look at what was signed last to the signature
}

// load reads the files that are new or have changed. One that fails does not keep the others out.
func (f *keyFolder) load() error {
	f.loading.Lock()
	defer f.loading.Unlock()
	entries, err := f.dir.ReadDir(".")
	for _, e := range entries {
		if strings.HasSuffix(e.Name, ".skey") || f.devices && strings.HasSuffix(e.Name, ".keyref") {
			err = errors.Join(err, f.loadFile(e.Name))
		}
	}
	return err
}

func (f *keyFolder) loadFile(name string) error {
	if info, err := f.dir.Stat(name); err != nil {
		return err
	} else if !info.Private {
		return errreason.ExposedFile.Errorf("%w: other users can read %s; restrict it with chmod 600 and consider the key exposed", base.ErrInvalid, name)
	}
	file, err := f.dir.ReadFile(name, maxKeyFile)
	if before, seen := f.read[name]; err != nil || seen && bytes.Equal(before, file) {
		return err
	}
	var k *key
	if f.devices && (strings.HasSuffix(name, ".keyref") || isReference(file)) {
		k, err = deviceKey(file)
	} else if skey, readErr := f.options.ReadKey(name, file); readErr != nil {
		f.read[name] = file // the passphrase does not change
		return readErr
	} else {
		k, err = parseKey(skey)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	f.read[name] = file
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byName[k.vkey.KeyName()] = k; !slices.Contains(f.names, k.vkey.KeyName()) {
		f.names = append(f.names, k.vkey.KeyName())
	}
	if f.turns[k.vkey.Name()] == nil {
		f.turns[k.vkey.Name()] = &sync.Mutex{}
	}
	return nil
}

// named returns the key NAME+HHHHHHHH, or nil.
func (f *keyFolder) named(name string) *key {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.byName[name]
}

// turn returns the lock of an origin, or nil if no key has that name.
func (f *keyFolder) turn(origin string) *sync.Mutex {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.turns[origin]
}

func (f *keyFolder) all() (keys []*key) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, name := range f.names {
		keys = append(keys, f.byName[name])
	}
	return keys
}
