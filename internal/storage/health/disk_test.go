package health_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"graven/internal/storage/fsx"
	"graven/internal/storage/health"
)

const smallHeadroom = 2 << 20

// withHeadroom returns a monitored disk that has set its headroom aside, and the disk below it.
func withHeadroom(t *testing.T, inner fsx.Disk) (fsx.Disk, *smallDisk) {
	small := &smallDisk{Disk: inner, free: 2 * smallHeadroom, files: map[string]*charge{}}
	for _, folder := range []string{"vaults", "vaults/main", "vaults/main/log", "vaults/main/index"} {
		if err := small.Mkdir(folder, false); err != nil {
			t.Fatal(err)
		}
	}
	monitor := health.New(small, nil, time.After, health.Period)
	t.Cleanup(monitor.Close)
	monitor.KeepHeadroom(smallHeadroom)
	return monitor.Disk(), small
}

func (d *smallDisk) setFree(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = bytes
}

func createInVault(t *testing.T, disk fsx.Disk, name string) fsx.File {
	t.Helper()
	f, err := disk.Open("vaults/main/"+name, fsx.Create)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() }) // the disk is in memory
	return f
}

func TestShortWriteResumesWhereItStopped(t *testing.T) {
	const text, offset = "0123456789abcdef", 3
	mem := fsx.NewMem()
	var offsets []int64
	disk, _ := withHeadroom(t, fsx.Fault(mem, func(c fsx.Call) error {
		if c.Op != "write" || c.Name != "vaults/main/log/a" {
			return nil
		}
		if offsets = append(offsets, c.Off); len(offsets) > 2 {
			return nil
		}
		return errors.Join(fsx.ErrShort, fsx.ErrNoSpace) // half of the bytes are written
	}))
	defer disk.(fsx.Headroom).Borrow(fsx.FullClaim)()
	n, err := createInVault(t, disk, "log/a").WriteAt([]byte(text), offset)
	if n != len(text) || err != nil {
		t.Fatalf("the write gives %d and %v, expected %d bytes", n, err, len(text))
	}
	if want := []int64{offset, offset + 8, offset + 12}; !slices.Equal(offsets, want) {
		t.Errorf("the attempts begin at %v, expected %v", offsets, want)
	}
	got, err := fsx.NewDir(mem, nil).ReadFile("vaults/main/log/a", 100)
	if want := string(make([]byte, offset)) + text; err != nil || string(got) != want {
		t.Errorf("the file has %q, expected %q (error: %v)", got, want, err)
	}
}

func TestEachClaimGetsItsShareOfTheHeadroom(t *testing.T) {
	for _, c := range []struct {
		name, file string
		claim      fsx.Claim
		share      int64
	}{
		{"a put", "log/a", fsx.NoClaim, 0},
		{"a delete", "log/a", fsx.HalfClaim, smallHeadroom / 2},
		{"a disposal", "log/a", fsx.FullClaim, smallHeadroom},
		{"the index during a disposal", "index/a", fsx.FullClaim, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk, small := withHeadroom(t, fsx.NewMem())
			f := createInVault(t, disk, c.file)
			small.setFree(0)
			defer disk.(fsx.Headroom).Borrow(c.claim)()
			if err := f.Reserve(0, c.share); err != nil {
				t.Fatalf("%d bytes are refused: %v", c.share, err)
			}
			if err := f.Reserve(c.share, 1); !errors.Is(err, fsx.ErrNoSpace) {
				t.Errorf("one byte more than %d gives %v, expected a full disk", c.share, err)
			}
		})
	}
}

func TestNewDataWaitsUntilTheHeadroomIsBack(t *testing.T) {
	disk, small := withHeadroom(t, fsx.NewMem())
	headroom := disk.(fsx.Headroom)
	small.setFree(0)
	end := headroom.Borrow(fsx.FullClaim)
	if err := createInVault(t, disk, "log/a").Reserve(0, smallHeadroom); err != nil {
		t.Fatal(err)
	}
	end()
	small.setFree(smallHeadroom - 1)
	if err := headroom.Admit(1); !errors.Is(err, fsx.ErrNoSpace) {
		t.Errorf("without space for the headroom, new data gives %v, expected a full disk", err)
	}
	small.setFree(2 * smallHeadroom)
	if err := headroom.Admit(1); err != nil {
		t.Errorf("with enough space, new data gives %v", err)
	}
}
