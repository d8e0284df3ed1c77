package target

import (
	"connectrpc.com/connect"

	"graven/internal/service/keybackup/recovery"
	"graven/server/ledgerpb"
)

// RecoveryPoint returns nil if no server has backed the vault up.
func RecoveryPoint(v Ledger) (*recovery.Point, error) {
	switch v := v.(type) {
	case Stored:
		return recovery.PointOf(v.Vault), nil
	case *Remote:
		a, err := v.api.GetStatus(v.ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: v.Name()}))
		if err != nil {
			return nil, Answered(err)
		}
		return recovery.FromMessage(a.Msg.RecoveryPoint), nil
	}
	return nil, nil
}
