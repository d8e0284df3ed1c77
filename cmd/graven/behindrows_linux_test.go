package main

import "graven/cmd/graven/internal/cli"

// behindRow is one use of a command against a node that has missed the lines in missedByNode. In args, $D is the
// cluster's folder, $NEW a new name in it, and $URL the node.
type behindRow struct {
	command, args string
	vault         string // the node has an old "main", and has never heard of the others; empty: all vaults
	// shows is in the complete output, and not in the old one. Without it, a read must print what a current node does.
	shows  string
	writes bool
	ends   int  // the exit code on a current node
	direct bool // the URL is an argument, and not --server
	// admits is how a command about the node itself says that the node is behind.
	admits  string
	settled bool // the answer depends on nothing that the node can have missed
}

// knownToNode is the history that all nodes have.
var knownToNode = []string{
	"put a $D/old", "sql $CREATE", "events add app $D/old", "retention set early --keep 1d", "snapshot make",
	"cluster sign-changes --authority $D/tickets/authority",
}

// missedByNode changes the answer of every read, and prepares the writes.
var missedByNode = map[string][]string{
	"main": {
		"retention set recent --encrypt", "retention bind recent --prefix bound/", "put a $D/new --class early", "put bound/b $D/old",
		"sql $INSERT", "events add app $D/new", "events set recent", "hold place recent --key a --future --reason r",
		"policy set --once once/", "snapshot make",
	},
	"late": {
		"put gone $D/old", "snapshot make", "grant ann --role read --cert ann",
	},
	"kept": {
		"retention set days --keep 1d", "retention set event --keep 1d --from-event", "put a $D/old --class days", "put b $D/old --class event",
		"retention bind days --prefix p/", "retention bind days --prefix p/q/", "hold place case --key a --future --reason r",
	},
	"approved": {"retention approvers admin", "hold place case --prefix a --future --reason r"},
	"governed": {"authority propose --out $D/proposal --add @$D/ann.vkey"},
	"stamped":  {"put a $D/old", "key rotate", "timestamp set --tsa $TSA --tsa-root $ROOT --every 1d", "timestamp now", "anchor set --log $LOG --anchor-key $KEY", "anchor now"},
	"watched":  {"put a $D/old", "policy set --reads strict", "get a"},
	"guarded":  {"authority propose --out $D/two --add @$D/ann.vkey --threshold 2", "authority sign $D/two --sign $D/ann.skey", "authority apply $D/two"},
	"empty":    nil,
}

var behindRows = []behindRow{
	{command: "vault"},
	{command: "vault list"},
	{command: "backup", args: "$NEW --ledger-only", shows: "vault late"},
	{command: "check", args: "--quick", shows: "vault late"},
	{command: "find", args: "--all-vaults $D/old", shows: "late"},
	{command: "keyring write-off", args: "--dry-run", shows: "vault late", writes: true},
	{command: "sync", args: "$URL $NEW --patience 0s", shows: "late", direct: true},
	{command: "audit", args: "$URL --once --dir $NEW", vault: "late", shows: "/log/late", direct: true},

	{command: "get", args: "a", vault: "main"},
	{command: "list", vault: "main"},
	{command: "history", args: "a", vault: "main"},
	{command: "diff", args: "--from 3", vault: "main"},
	{command: "find", args: "$D/new", vault: "main"},
	{command: "log", args: "-n 100", vault: "main", shows: "bound/b"},
	{command: "show", args: "20", vault: "main"},
	{command: "sql", args: "$SELECT", vault: "main"},
	{command: "export", args: "$NEW", vault: "main"},
	{command: "prove", args: "a", vault: "main", shows: "$SIZE"},
	{command: "checkpoint", vault: "main", shows: "$SIZE"},
	{command: "status", vault: "main", shows: "$HASH"},
	{command: "backup", args: "$NEW --ledger-only", vault: "main", shows: "$HASH"},
	{command: "check", vault: "main", shows: "$HASH", admits: "only the records that it has"},
	{command: "check", vault: "late", shows: "ok:"},
	{command: "events", vault: "main"},
	{command: "events list", vault: "main"},
	{command: "events search", args: "app", vault: "main"},
	{command: "policy", vault: "main"},
	{command: "policy show", vault: "main"},
	{command: "grant list", vault: "main"},
	{command: "snapshot", vault: "main", shows: "\n2 "},
	{command: "snapshot list", vault: "main", shows: "\n2 "},
	{command: "snapshot verify", args: "--replay", vault: "main", shows: "snapshot 2"},
	{command: "retention", vault: "main", shows: "recent"},
	{command: "retention list", vault: "main", shows: "recent"},
	{command: "retention show", args: "a", vault: "main"},
	{command: "retention coverage", vault: "main"},
	{command: "hold", vault: "main"},
	{command: "hold list", vault: "main"},
	{command: "keyring", vault: "stamped"},
	{command: "keyring status", vault: "stamped"},

	{command: "key", vault: "stamped"},
	{command: "key handover", vault: "stamped", shows: "handover"},
	{command: "authority", vault: "stamped"},
	{command: "authority show", vault: "stamped"},
	{command: "witnesses", vault: "stamped"},
	{command: "timestamp", vault: "stamped", shows: "$TSA"},
	{command: "timestamp status", vault: "stamped", shows: "$TSA"},
	{command: "timestamp roots", vault: "stamped"},
	{command: "evidence", args: "a", vault: "stamped", shows: "Test authority"},
	{command: "anchor", vault: "stamped", shows: "$LOG"},
	{command: "anchor status", vault: "stamped", shows: "$LOG"},
	{command: "anchor list", vault: "stamped", shows: "$LOG"},
	{command: "reads", args: "a", vault: "watched", shows: "admin"},
	{command: "lane", vault: "stamped"},
	{command: "lane status", vault: "stamped"},
	{command: "lane conflicts", vault: "stamped"},
	{command: "lane origin", args: "a", vault: "stamped"},
	{command: "cluster", shows: "late", admits: "not ready"},
	{command: "cluster status", shows: "late", admits: "not ready"},
	{command: "cluster members", args: "-o json"},
	{command: "cluster residency", args: "late", vault: "late", shows: "follows"},
	{command: "cluster policy", args: "late", vault: "late"},

	{command: "put", args: "b $D/old", vault: "late", writes: true},
	{command: "append", args: "$D/old", vault: "late", writes: true},
	{command: "delete", args: "gone", vault: "late", writes: true},
	{command: "apply", args: "$D/ops", vault: "late", writes: true},
	{command: "capture", args: "run -- true", vault: "late", writes: true},
	{command: "import", args: "$D/tree --prefix tree/", vault: "late", writes: true},
	{command: "ingest", args: "postgres://nobody@$DEAF/db --publication p --compare", vault: "late", writes: true, ends: cli.ExitNotFound},
	{command: "load", args: "rows $D/rows.csv --create --key name", vault: "late", writes: true},
	{command: "sql", args: "$CREATE", vault: "kept", writes: true},
	{command: "fetch", args: "$URL a --as copy --vkey @$D/main.vkey --source-token-file $D/token", vault: "late", writes: true},
	{command: "events add", args: "one $D/old", vault: "late", writes: true},
	{command: "events set", args: "two", vault: "late", writes: true},
	{command: "grant", args: "bob --role read", vault: "late", writes: true},
	{command: "grant revoke", args: "cert:dns:ann", vault: "late", writes: true},
	{command: "snapshot make", vault: "late", writes: true},
	{command: "snapshot drop", args: "1", vault: "late", writes: true},
	{command: "lane merge", args: "$D/lane --vkey $D/lane/vaults/late/meta/keys/pub/log.vkey", vault: "late", writes: true},
	{command: "lane resolve", args: "2 --take home", vault: "late", writes: true, ends: cli.ExitNotFound},
	{command: "policy set", args: "--once x/", vault: "watched", writes: true},
	{command: "witnesses set", args: "$D/trust --propose $NEW", vault: "late", writes: true},
	{command: "witnesses clear", vault: "late", writes: true},
	{command: "authority propose", args: "--out $NEW --add @$D/ann.vkey", vault: "late", writes: true},
	{command: "authority apply", args: "$D/proposal", vault: "governed", writes: true},
	{command: "key rotate", vault: "guarded", writes: true, ends: cli.ExitDenied},
	{command: "retention set", args: "more --keep 1d", vault: "kept", writes: true},
	{command: "retention bind", args: "days --prefix r/", vault: "kept", writes: true},
	{command: "retention unbind", args: "--prefix p/q/", vault: "kept", writes: true},
	{command: "retention extend", args: "--key a --until 2999-01-01", vault: "kept", writes: true},
	{command: "retention event", args: "--key b", vault: "kept", writes: true},
	{command: "retention confirm-clock", vault: "kept", writes: true},
	{command: "retention approvers", args: "admin", vault: "empty", writes: true},
	{command: "retention approve", args: "release hold/case", vault: "approved", writes: true},
	{command: "hold place", args: "other --key b --future --reason r", vault: "kept", writes: true},
	{command: "hold release", args: "case --reason r", vault: "kept", writes: true},
	{command: "hold confirm", vault: "kept", writes: true},
	{command: "shred", args: "--expired", vault: "kept", writes: true},
	{command: "dispose", vault: "kept", writes: true},
	{command: "timestamp set", args: "--every 2d", vault: "stamped", writes: true},
	{command: "timestamp now", vault: "stamped", writes: true},
	{command: "timestamp renew", vault: "stamped", writes: true},
	{command: "timestamp off", vault: "late", writes: true, ends: cli.ExitNotFound},
	{command: "anchor set", args: "--every 2d", vault: "stamped", writes: true},
	{command: "anchor now", vault: "stamped", writes: true},
	{command: "anchor off", vault: "late", writes: true, ends: cli.ExitNotFound},
	{command: "vault close", args: "late --propose $NEW", vault: "late", writes: true},
	{command: "vault remove", args: "late --dry-run", vault: "late", writes: true, ends: cli.ExitDenied},

	// A change of the cluster that has failed may still take effect later, so these change nothing.
	{command: "vault create", args: "late", writes: true, ends: cli.ExitConflict},
	{command: "cluster add", args: "a --address $DEAF --authority $D/tickets/authority --out $NEW", writes: true, ends: cli.ExitConflict},
	{command: "cluster address", args: "absent $DEAF --authority $D/tickets/authority", writes: true, ends: cli.ExitNotFound},
	{command: "cluster remove", args: "absent --authority $D/tickets/authority", writes: true, ends: cli.ExitNotFound},
	{command: "cluster move-vault", args: "late 99", writes: true, ends: cli.ExitUsage},
	{command: "cluster sign-changes", args: "--authority $D/tickets/authority", writes: true, settled: true},
	{command: "cluster transfer", writes: true, settled: true},
}
