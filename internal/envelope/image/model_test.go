package image

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/simdevice"
	"graven/internal/testkit/tally"
)

// state is all that a disk holds at one moment.
type state struct {
	names map[string]uint64 // node ids by path
	data  map[uint64][]byte // of files, including open ones without a name
}

func readAll(t testing.TB, f fsx.File) []byte {
	size, err := f.Size()
	must(t, err)
	data := make([]byte, size)
	_, err = f.ReadAt(data, 0)
	must(t, err)
	return data
}

// walk visits everything below a folder, parents first. data is nil for a folder.
func walk(t testing.TB, d fsx.Disk, folder string, visit func(name string, info fsx.Info, data []byte)) {
	list, err := d.ReadDir(folder)
	must(t, err)
	for _, e := range list {
		name := path.Join(folder, e.Name)
		info, err := d.Stat(name)
		must(t, err)
		if e.Dir {
			visit(name, info, nil)
			walk(t, d, name, visit)
			continue
		}
		f, err := d.Open(name, fsx.Read)
		must(t, err)
		visit(name, info, readAll(t, f))
		must(t, f.Close())
	}
}

// capture reads a disk, and takes the ids of its nodes from an image with the same names.
func capture(t testing.TB, d fsx.Disk, ids *Disk) state {
	s := state{map[string]uint64{}, map[uint64][]byte{}}
	walk(t, d, ".", func(name string, _ fsx.Info, data []byte) {
		n, err := ids.find(name)
		must(t, err)
		if s.names[name] = n.id; data != nil {
			s.data[n.id] = data
		}
	})
	return s
}

// model applies the same random calls to an image and to a folder in memory.
type model struct {
	t      *testing.T
	random *rand.Rand
	dev    *simdevice.Device
	image  *Disk
	folder *fsx.Mem
	files  [][2]fsx.File // open in the image and in the folder

	history     []state        // after each call since the image was opened
	namesSynced int            // the oldest state whose names a crash may leave
	fileSynced  map[uint64]int // the same for the content of each file
	cuts        []*simdevice.Device
	checked     int
}

// start opens a device, with power cuts during recovery too, and copies it to a new folder.
func (m *model) start(dev *simdevice.Device) {
	dev.Watch(func(simdevice.Op) error {
		m.cuts = append(m.cuts, dev.Cut(m.random.Uint64()))
		return nil
	})
	m.dev, m.image, m.folder, m.files = dev, open(m.t, dev), fsx.NewMem(), nil
	m.checkCuts() // recovery must keep the promises of the run before it
	s := capture(m.t, m.image, m.image)
	first := map[uint64]string{}
	for _, name := range slices.Sorted(maps.Keys(s.names)) {
		switch id := s.names[name]; {
		case s.data[id] == nil:
			must(m.t, m.folder.Mkdir(name, false))
		case first[id] != "":
			must(m.t, m.folder.Link(first[id], name))
		default:
			first[id] = name
			write(m.t, create(m.t, m.folder, name), string(s.data[id]), 0)
		}
	}
	m.history, m.namesSynced, m.fileSynced = []state{s}, 0, map[uint64]int{}
}

// both makes a call on the image (side 0) and the folder, and reports whether it succeeded.
func (m *model) both(call func(side int, d fsx.Disk) error) bool {
	got := call(0, m.image)
	if errors.Is(got, fsx.ErrNoSpace) {
		return false
	}
	if want := call(1, m.folder); fmt.Sprint(got) != fmt.Sprint(want) {
		m.t.Fatalf("the image returned %v, the folder %v", got, want)
	}
	return got == nil
}

func (m *model) name() string {
	names := []string{"a", "b", "c", "d", "e", "d/a", "d/b", "d/d", "e/a", "d/d/a"}
	return names[m.random.IntN(len(names))]
}

func (m *model) changeNames() (syncedNames bool) {
	a, b := m.name(), m.name()
	switch n := m.random.IntN(14); {
	case n < 5:
		var pair [2]fsx.File
		mode := []fsx.Mode{fsx.Create, fsx.ReadWrite}[n%2]
		if len(m.files) < 4 && m.both(func(side int, d fsx.Disk) (err error) { pair[side], err = d.Open(a, mode); return err }) {
			m.files = append(m.files, pair)
		}
	case n < 6:
		m.both(func(_ int, d fsx.Disk) error { return d.Mkdir(path.Dir(a), false) })
	case n < 7:
		m.both(func(_ int, d fsx.Disk) error { return d.Link(a, b) })
	case n < 9:
		m.both(func(_ int, d fsx.Disk) error { return d.Rename(a, b) })
	case n < 12:
		m.both(func(_ int, d fsx.Disk) error { return d.Remove(a) })
	default:
		return m.both(func(_ int, d fsx.Disk) error { return d.SyncDir(path.Dir(a)) })
	}
	return false
}

func (m *model) changeFile() (syncedFile uint64) {
	i := m.random.IntN(len(m.files))
	f := m.files[i]
	size, err := f[1].Size()
	must(m.t, err)
	off := []int64{min(size, 6*blockSize), m.random.Int64N(6 * blockSize), m.random.Int64N(6) * blockSize}[m.random.IntN(3)]
	length := m.random.Int64N([]int64{100, 3 * blockSize}[m.random.IntN(2)])
	switch n := m.random.IntN(12); {
	case n < 5:
		data := bytes.Repeat([]byte{byte(1 + m.random.IntN(200))}, int(length))
		m.both(func(side int, _ fsx.Disk) error { _, err := f[side].WriteAt(data, off); return err })
	case n < 7:
		m.both(func(side int, _ fsx.Disk) error { return f[side].Truncate(off) })
	case n < 8:
		m.both(func(side int, _ fsx.Disk) error { return f[side].Reserve(off, length) })
	case n < 9:
		m.both(func(side int, _ fsx.Disk) error { return f[side].Close() })
		m.files = slices.Delete(m.files, i, i+1)
	default:
		m.both(func(side int, _ fsx.Disk) error { return f[side].Sync() })
		return f[0].(*file).node.id
	}
	return 0
}

func (m *model) step() {
	var syncedFile uint64
	var syncedNames bool
	if len(m.files) > 0 && m.random.IntN(5) < 3 {
		syncedFile = m.changeFile()
	} else {
		syncedNames = m.changeNames()
	}
	got, want := capture(m.t, m.image, m.image), capture(m.t, m.folder, m.image)
	for _, f := range m.files {
		id := f[0].(*file).node.id
		got.data[id], want.data[id] = readAll(m.t, f[0]), readAll(m.t, f[1])
	}
	if !maps.Equal(got.names, want.names) || !maps.EqualFunc(got.data, want.data, bytes.Equal) {
		m.t.Fatalf("the image differs from the folder: names %v and %v", got.names, want.names)
	}
	m.history = append(m.history, want)
	m.checkCuts() // those during the call, which had promised nothing yet
	if syncedNames {
		m.namesSynced = len(m.history) - 1
	}
	m.fileSynced[syncedFile] = len(m.history) - 1
	if syncedNames || syncedFile != 0 {
		m.cuts = append(m.cuts, m.dev.Cut(simdevice.LoseAll))
		m.checkCuts()
	}
}

// checkCuts checks that the names, and each length and byte, are as they were at some
// moment since their last sync.
func (m *model) checkCuts() {
	for _, dev := range m.cuts {
		d, err := Open(dev, Options{ReadOnly: true})
		must(m.t, err)
		got := capture(m.t, d, d)
		if !slices.ContainsFunc(m.history[m.namesSynced:], func(s state) bool { return maps.Equal(s.names, got.names) }) {
			m.t.Fatalf("a power cut left the names %v, which did not exist since the last sync", got.names)
		}
		for id, data := range got.data {
			var versions [][]byte
			for _, s := range m.history[m.fileSynced[id]:] {
				if v := s.data[id]; v != nil {
					versions = append(versions, v)
				}
			}
			if err := checkVersions(data, slices.CompactFunc(versions, bytes.Equal)); err != nil {
				m.t.Fatalf("a power cut left node %d of %v with %v", id, got.names, err)
			}
		}
		m.checked++
	}
	m.cuts = nil
}

func checkVersions(data []byte, versions [][]byte) error {
	if slices.ContainsFunc(versions, func(v []byte) bool { return bytes.Equal(v, data) }) {
		return nil
	}
	if !slices.ContainsFunc(versions, func(v []byte) bool { return len(v) == len(data) }) {
		return fmt.Errorf("the length %d", len(data))
	}
	for i, b := range data {
		explained := false
		for _, v := range versions {
			rewritten := i >= len(v) || i >= len(versions[0]) || v[i] != versions[0][i]
			if explained = i < len(v) && v[i] == b || rewritten && b == simdevice.Garbage; explained {
				break
			}
		}
		if !explained {
			return fmt.Errorf("the byte %d at offset %d", b, i)
		}
	}
	return nil
}

func TestModel(t *testing.T) {
	tally.FromCI(t)
	seeds, checked := tally.Cases(6, 60, 3000), 0
	for seed := range tally.Seeds(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			// So few data blocks that they run out and are reused all the time.
			dev := simdevice.New((2 + 2*minAreaBlocks + 16) * blockSize)
			must(t, format(dev, [16]byte{byte(seed)}))
			m := &model{t: t, random: rand.New(rand.NewPCG(uint64(seed), 1)), history: []state{{}}}
			for range 4 {
				m.start(dev)
				for range 30 + m.random.IntN(200) {
					m.step()
				}
				if m.random.IntN(3) > 0 { // otherwise only the process dies, and its writes stay unsynced
					dev = dev.Cut(m.random.Uint64())
				}
			}
			m.start(dev)
			for _, name := range slices.Backward(slices.Sorted(maps.Keys(m.history[0].names))) {
				must(t, m.image.Remove(name))
			}
			must(t, m.image.SyncDir("."))
			if free := m.image.free; len(free.runs) != 1 || free.blocks != m.image.dataBlocks || m.image.treeBytes != nodeRecordSize {
				t.Errorf("an empty image has the free list %v and a tree of %d bytes", free, m.image.treeBytes)
			}
			checked += m.checked
		})
	}
	tally.Add(t, tally.Histories, seeds)
	tally.Add(t, tally.CrashStates, checked)
}
