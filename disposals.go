package graven

import (
	"context"
	"time"

	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// VerifyDisposals verifies the published disposals of a vault on a store's disk, for a process that removes blocks on
// behalf of a writer which it does not trust. It changes nothing, and needs no open store. It returns the SHA-256 of each
// disposed block that still has a file, with that of the stub that must replace it, in hexadecimal.
func VerifyDisposals(ctx context.Context, store Disk, vault string, now func() time.Time) (map[string]string, error) {
	if err := CheckName(vault); err != nil {
		return nil, err
	}
	return publicResult(check.Disposals(ctx, fsx.Under(store, vaultdir.VaultsName+"/"+vault), vault, now))
}
