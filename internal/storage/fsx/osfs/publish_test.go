//go:build linux || darwin || freebsd

package osfs_test

import (
	"fmt"
	"slices"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// BenchmarkPublishAll publishes 128 files of the size of a tile, one in each call or all in one.
func BenchmarkPublishAll(b *testing.B) {
	for _, together := range []int{1, 128} {
		b.Run(fmt.Sprint(together), func(b *testing.B) {
			disk, err := osfs.Open(b.TempDir())
			if err != nil {
				b.Fatal(err)
			}
			defer disk.Close()
			d, items := fsx.NewDir(disk, fsx.VaultRules()), make([]fsx.Item, 128)
			for round := 0; b.Loop(); round++ {
				for i := range items {
					items[i] = fsx.Item{Name: fmt.Sprintf("tile/0/x%03d/%03d", round, i), Data: make([]byte, 256*45)}
				}
				for some := range slices.Chunk(items, together) {
					if _, err := d.PublishAll(some); err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
