package target

import (
	"connectrpc.com/connect"

	"graven"
	"graven/server/ledgerpb"
)

// Eviction describes the evicted blocks of a local vault, or of the server that is asked.
func Eviction(v Ledger) (graven.Eviction, error) {
	switch v := v.(type) {
	case Stored:
		e, _ := v.Eviction() // the rest of a status must not depend on the folder of the stubs, which a check reports
		return e, nil
	case *Remote:
		a, err := v.api.GetStatus(v.ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: v.Name()}))
		if err != nil {
			return graven.Eviction{}, Answered(err)
		}
		m := a.Msg.GetEviction()
		return graven.Eviction{Blocks: int(m.GetBlocks()), Bytes: int64(m.GetBytes()), LocalBytes: int64(m.GetLocalBytes()), Archives: m.GetArchives()}, nil
	}
	return graven.Eviction{}, nil
}
