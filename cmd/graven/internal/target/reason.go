package target

import "graven/internal/format/record"

// maxOpsForReason is the most ops that are downloaded only to look for a reason.
const maxOpsForReason = 64

// LacksReason reports whether the proof of a wide transaction's last op shows that it has no reason. That saves
// downloading the ops from a server.
func LacksReason(v View, seq uint64, tx *record.Tx) bool {
	w, remote := v.(*remoteView)
	return remote && tx.Wide != nil && tx.Wide.Count > maxOpsForReason && w.Client.LacksReason(w.ctx, seq, tx.Wide)
}
