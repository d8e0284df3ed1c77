package graven_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// floors is the plan of the house: which rooms of ours each room may import
// directly, outside of tests. A room that is not here fails the test, so the
// plan is always whole.
var floors = map[string][]string{
	// The ground knows nothing of ours.
	"graven/merkle":         {},
	"graven/internal/cache": {},
	"graven/internal/fsx":   {},
	"graven/rescue":         {},
	// Readers for files as people save them, and for files that may change during a read.
	"graven/textfile":                             {},
	"graven/internal/format/appendonly":           {"graven/record"},
	"graven/internal/testkit/forgetest":           {"graven", "graven/internal/storage/block", "graven/local", "graven/merkle", "graven/proof", "graven/record", "graven/state"},
	"graven/internal/util/jsontext":               {},
	"graven/cmd/graven/internal/sqlcmd/spelling":  {},
	"graven/cmd/graven/internal/sqlcmd/sqlscript": {"graven/sql/sqlstate", "graven/sql/syntax"},
	"graven/cmd/graven/internal/sqlcmd/tableload": {"graven/cmd/graven/internal/sqlcmd/spelling", "graven/cmd/graven/internal/sqlcmd/tabular", "graven/sql", "graven/sql/sqlstate", "graven/sql/syntax", "graven/sql/types"},
	"graven/cmd/graven/internal/sqlcmd/tabular":   {"graven/cmd/graven/internal/sqlcmd/spelling", "graven/textfile"},
	"graven/cmd/graven/internal/files/steady":     {},
	// Nor does the verifier for browsers, which is JavaScript.
	"graven/console/verifier": {},
	// Nor does the batching of syncs, which sees only descriptors.
	"graven/internal/fsx/syncbatch": {},
	// Nor does what a process does to itself.
	"graven/internal/util/confine": {},
	// The light side: all that a client or an auditor needs.
	"graven/record": {"graven/merkle"},
	"graven/state":  {"graven/internal/cache", "graven/merkle"},
	"graven/proof":  {"graven/merkle", "graven/record", "graven/state"},
	// The cellar: on fsx and the light side, not on each other.
	"graven/internal/fsx/osfs":          {"graven/internal/fsx/private", "graven/internal/fsx", "graven/internal/fsx/syncbatch"},
	"graven/internal/fsx/fsxtest":       {"graven/internal/fsx"},
	"graven/internal/keeper":            {"graven/internal/fsx"},
	"graven/internal/wal":               {"graven/internal/fsx", "graven/record"},
	"graven/internal/storage/journal":   {"graven/internal/fsx", "graven/record"},
	"graven/internal/storage/block":     {"graven/internal/storage/hashpair", "graven/internal/fsx", "graven/record"},
	"graven/internal/storage/tilestore": {"graven/internal/cache", "graven/internal/fsx", "graven/merkle"},
	"graven/internal/storage/segment":   {"graven/internal/cache", "graven/merkle", "graven/record"},
	"graven/internal/storage/savedrun":  {"graven/merkle", "graven/record"},
	// Of the cellar only the index has a room below it: the file that it is made of.
	"graven/internal/storage/statestore": {"graven/internal/cache", "graven/internal/fsx", "graven/merkle", "graven/record", "graven/state"},
	"graven/internal/storage/index":      {"graven/internal/cache", "graven/internal/fsx", "graven/internal/storage/segment", "graven/merkle", "graven/record"},
	"graven/internal/storage/valueindex": {"graven/internal/cache", "graven/internal/fsx", "graven/internal/storage/segment", "graven/merkle", "graven/record"},
	// The engine, from the bottom up; see TestEngineLayers. The root package is its public API.
	"graven/internal/engine/base": {
		"graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/storage/statestore", "graven/internal/storage/tilestore", "graven/internal/wal", "graven/merkle", "graven/proof", "graven/record", "graven/state", "graven/textfile",
	},
	"graven/internal/engine/vaultdir": {
		"graven/internal/engine/base",
		"graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/wal", "graven/merkle", "graven/proof", "graven/record",
	},
	"graven/internal/engine/logscan": {
		"graven/internal/engine/base", "graven/internal/engine/vaultdir",
		"graven/internal/fsx", "graven/internal/storage/journal", "graven/internal/wal", "graven/merkle", "graven/record",
	},
	"graven/internal/engine/rules": {
		"graven/internal/format/retain", "graven/internal/format/stampkeys",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan",
		"graven/internal/format/appendonly", "graven/internal/fsx", "graven/merkle", "graven/proof", "graven/record",
	},
	"graven/internal/engine/ledger": {
		"graven/internal/storage/savedrun",
		"graven/internal/storage/valueindex",
		"graven/rescue",
		"graven/internal/engine/datakeys", "graven/internal/format/retain", "graven/record/encryption", "graven/record/retention",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/rules",
		"graven/internal/format/appendonly", "graven/internal/storage/block", "graven/internal/cache", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/storage/statestore", "graven/internal/storage/tilestore", "graven/merkle", "graven/proof", "graven/record", "graven/state",
	},
	"graven/internal/engine/prove": {
		"graven/internal/engine/base", "graven/internal/engine/ledger",
		"graven/internal/storage/index", "graven/merkle", "graven/proof", "graven/record", "graven/state",
	},
	"graven/internal/engine/vault": {
		"graven/internal/engine/snapshot",
		"graven/internal/engine/founding", "graven/internal/engine/signingkeys",
		"graven/internal/engine/clockwatch", "graven/internal/engine/datakeys", "graven/internal/engine/pace", "graven/internal/format/retain", "graven/internal/format/stampkeys", "graven/record/encryption", "graven/record/retention",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/rules", "graven/internal/engine/ledger", "graven/internal/engine/prove",
		"graven/internal/format/appendonly", "graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/wal", "graven/merkle", "graven/proof", "graven/record", "graven/rescue", "graven/state",
	},
	// Retention, holds and erasure.
	"graven/record/encryption":          {},
	"graven/record/retention":           {"graven/record"},
	"graven/internal/format/retain":     {"graven/internal/format/stampkeys", "graven/record", "graven/record/encryption", "graven/record/retention"},
	"graven/internal/engine/clockwatch": {"graven/internal/fsx"},
	"graven/internal/engine/pace":       {},
	"graven/internal/engine/datakeys":   {"graven/internal/engine/base", "graven/internal/fsx", "graven/record", "graven/record/encryption", "graven/record/retention"},
	"graven/internal/maintenance/retentionadmin": {
		"graven/internal/engine/base", "graven/internal/engine/ledger", "graven/internal/engine/vault",
		"graven/internal/engine/clockwatch", "graven/internal/format/retain", "graven/record", "graven/record/encryption", "graven/record/retention",
	},
	"graven/internal/maintenance/disposal": {
		"graven/internal/engine/base", "graven/internal/engine/ledger", "graven/internal/engine/vault",
		"graven/internal/storage/block", "graven/internal/format/retain", "graven/record", "graven/record/encryption", "graven/record/retention",
	},
	// Time stamps and evidence records.
	"graven/internal/format/stampkeys": {"graven/record"},
	"graven/record/stamping":           {"graven/record", "graven/record/retention"},
	"graven/proof/tsa":                 {"graven/textfile"},
	"graven/proof/tsa/tsatest":         {},
	"graven/proof/evidence":            {"graven/proof/tsa"},
	"graven/cosign/timestamps": {
		"graven/internal/format/retain",
		"graven", "graven/internal/format/stampkeys", "graven/proof/evidence", "graven/proof/tsa", "graven/record", "graven/record/retention", "graven/record/stamping",
	},

	// Anchors and time proofs.
	"graven/record/anchoring": {"graven/proof", "graven/record/retention"},
	"graven/proof/anchor":     {"graven/merkle", "graven/proof", "graven/record"},
	"graven/proof/timed":      {"graven/merkle", "graven/proof", "graven/proof/anchor", "graven/proof/evidence", "graven/record"},
	"graven/cosign/anchors":   {"graven", "graven/cosign/timestamps", "graven/internal/format/stampkeys", "graven/merkle", "graven/proof", "graven/proof/anchor", "graven/record", "graven/record/anchoring", "graven/record/retention", "graven/server/ledgerpb", "graven/server/ledgerpb/ledgerpbconnect", "graven/tlog"},
	"graven/cosign/timeproof": {"graven", "graven/cosign/anchors", "graven/cosign/timestamps", "graven/merkle", "graven/proof", "graven/proof/timed", "graven/record/anchoring", "graven/record/stamping", "graven/tlog"},

	"graven/internal/testkit/retentiontest": {"graven", "graven/internal/fsx", "graven/record/retention"},

	"graven/internal/engine/store": {
		"graven/internal/engine/datakeys",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/vault",
		"graven/internal/fsx", "graven/merkle", "graven/proof", "graven/record", "graven/rescue", "graven/state",
	},
	"graven/internal/maintenance/check": {
		"graven/internal/engine/snapshot",
		"graven/internal/storage/savedrun",
		"graven/internal/storage/valueindex",
		"graven/internal/engine/datakeys", "graven/internal/format/retain",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/rules", "graven/internal/engine/ledger", "graven/internal/engine/vault", "graven/internal/engine/store",
		"graven/internal/storage/block", "graven/internal/cache", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/storage/statestore", "graven/internal/storage/tilestore", "graven/merkle", "graven/proof", "graven/record", "graven/rescue", "graven/state",
	},
	"graven/internal/maintenance/scrub": {
		"graven/internal/engine/ledger", "graven/internal/storage/valueindex",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/vault", "graven/internal/maintenance/check",
		"graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/storage/statestore", "graven/internal/storage/tilestore", "graven/merkle", "graven/record",
	},
	"graven/internal/maintenance/backup": {
		"graven/internal/format/backupwire", "graven/internal/format/retain", "graven/record/retention",
		"graven/internal/maintenance/retentionadmin",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/ledger", "graven/internal/engine/vault", "graven/internal/engine/store", "graven/internal/maintenance/check",
		"graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/journal", "graven/merkle", "graven/proof", "graven/record", "graven/rescue", "graven/textfile",
	},
	"graven/internal/maintenance/repair": {
		"graven/internal/format/retain",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/vault", "graven/internal/engine/store", "graven/internal/maintenance/check", "graven/internal/maintenance/backup",
		"graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/journal", "graven/internal/wal", "graven/merkle", "graven/proof", "graven/record",
	},
	"graven/internal/maintenance/delta": {
		"graven/internal/storage/block", "graven/internal/format/retain",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/logscan", "graven/internal/engine/rules", "graven/internal/engine/ledger", "graven/internal/engine/vault", "graven/internal/engine/store",
		"graven/internal/fsx", "graven/internal/storage/journal", "graven/merkle", "graven/proof", "graven/record",
	},
	"graven": {
		"graven/internal/maintenance/evict",
		"graven/internal/maintenance/disposal", "graven/internal/format/stampkeys",
		"graven/internal/format/retain", "graven/internal/maintenance/retentionadmin", "graven/record/encryption", "graven/record/retention",
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/rules", "graven/internal/engine/ledger", "graven/internal/engine/prove", "graven/internal/engine/vault", "graven/internal/engine/store", "graven/internal/maintenance/check", "graven/internal/maintenance/scrub", "graven/internal/maintenance/backup", "graven/internal/maintenance/repair", "graven/internal/maintenance/delta",
		"graven/internal/fsx", "graven/internal/storage/index", "graven/internal/wal", "graven/merkle", "graven/proof", "graven/record",
	},
	// The wings stand on the hall, not on each other.
	"graven/server":                          {"graven/server/accesskey", "graven/server/s3", "graven/server/s3/sigv4", "graven/internal/service/health", "graven/internal/service/inspect", "graven/server/maintenance", "graven/cosign/anchors", "graven/cosign/timeproof", "graven/record/anchoring", "graven", "graven/cosign", "graven/proof", "graven/reads", "graven/record", "graven/server/ledgerpb", "graven/server/ledgerpb/ledgerpbconnect", "graven/tlog", "graven/internal/util/proxy", "graven/server/budget", "graven/server/conditional", "graven/server/digest", "graven/server/idtoken", "graven/textfile", "graven/internal/format/retain", "graven/internal/service/retentionwire", "graven/internal/format/stampkeys", "graven/record/encryption", "graven/record/retention", "graven/cosign/timestamps", "graven/record/stamping", "graven/audit/pack", "graven/audit/pack/export"},
	"graven/internal/service/retentionwire":  {"graven/record/anchoring", "graven/record/retention", "graven/server/ledgerpb", "graven/record/stamping"},
	"graven/server/ledgerpb":                 {},
	"graven/server/ledgerpb/ledgerpbconnect": {"graven/server/ledgerpb"},
	// The cluster stands on rooms of its own, which know nothing of vaults.
	"graven/cluster":        {"graven/cosign", "graven/internal/service/health", "graven/internal/engine/ledger", "graven/internal/engine/snapshot", "graven/internal/maintenance/transfer", "graven/merkle", "graven/internal/engine/signingkeys", "graven/internal/format/stampkeys", "graven", "graven/cluster/groups", "graven/cluster/mesh", "graven/internal/engine/base", "graven/internal/engine/store", "graven/internal/engine/vault", "graven/internal/storage/block", "graven/internal/fsx", "graven/internal/wal", "graven/proof", "graven/record", "graven/internal/engine/clockwatch", "graven/internal/engine/datakeys", "graven/internal/format/retain", "graven/internal/engine/vaultdir", "graven/record/retention"},
	"graven/cluster/groups": {"graven/internal/fsx", "graven/internal/wal", "graven/record"},
	"graven/cluster/mesh":   {"graven/internal/fsx/private", "graven/textfile"},
	// So does SQL: what it is made of knows nothing of the ledger.
	"graven/reads":                  {"graven", "graven/internal/format/retain", "graven/sql/syntax", "graven/merkle", "graven/proof", "graven/record"},
	"graven/sql/internal/pgfmt":     {"graven/sql/sqlstate", "graven/sql/types"},
	"graven/sql/internal/builtin":   {"graven/sql/engine", "graven/sql/internal/pgfmt", "graven/sql/proven", "graven/sql/sqlstate", "graven/sql/syntax", "graven/sql/types", "graven/sql/internal/datetime"},
	"graven/sql/internal/tables":    {"graven", "graven/record/encryption", "graven/record/retention", "graven/internal/cache", "graven/record", "graven/sql/proven", "graven/sql/sqlstate", "graven/sql/syntax", "graven/sql/types"},
	"graven/sql/internal/copyfmt":   {"graven/sql/sqlstate"},
	"graven/sql/internal/datetime":  {"graven/sql/sqlstate", "graven/sql/types"},
	"graven/sql/internal/deparse":   {"graven/sql/internal/builtin", "graven/sql/syntax", "graven/sql/types"},
	"graven/sql/internal/layers":    {},
	"graven/sql/internal/lineage":   {"graven", "graven/record/retention", "graven/sql/internal/tables", "graven/sql/sqlstate", "graven/sql/types"},
	"graven/sql/internal/locks":     {},
	"graven/sql/internal/pgcatalog": {"graven/sql/internal/builtin", "graven/sql/internal/tables", "graven/sql/syntax", "graven/sql/types"},
	"graven/sql/internal/refs":      {"graven/sql/syntax", "graven/sql/types"},
	"graven/sql/internal/temp":      {"graven", "graven/record", "graven/sql/internal/tables", "graven/sql/sqlstate"},
	"graven/sql":                    {"graven", "graven/internal/format/retain", "graven/record/encryption", "graven/record/retention", "graven/record", "graven/sql/internal/builtin", "graven/sql/internal/pgfmt", "graven/sql/internal/tables", "graven/sql/engine", "graven/sql/proven", "graven/sql/sqlstate", "graven/sql/syntax", "graven/sql/types", "graven/internal/format/appendonly", "graven/sql/internal/copyfmt", "graven/sql/internal/datetime", "graven/sql/internal/deparse", "graven/sql/internal/layers", "graven/sql/internal/lineage", "graven/sql/internal/locks", "graven/sql/internal/pgcatalog", "graven/sql/internal/refs", "graven/sql/internal/temp"},
	"graven/sql/sqlstate":           {},
	"graven/sql/types":              {"graven/sql/sqlstate"},
	"graven/sql/syntax":             {"graven/sql/sqlstate", "graven/sql/types", "graven/sql/internal/datetime"},
	"graven/sql/engine":             {"graven/sql/sqlstate"},
	"graven/sql/proven":             {"graven/proof", "graven/record/encryption", "graven/record", "graven/sql/types"}, // all that who verifies rows needs
	"graven/sql/wire":               {"graven/record/retention", "graven/sql", "graven/sql/sqlstate", "graven/sql/syntax", "graven/sql/types"},
	// A client needs none of the engine.
	"graven/client": {"graven/server/maintenance", "graven/proof/timed", "graven/record/anchoring", "graven/merkle", "graven/proof", "graven/record", "graven/server/ledgerpb", "graven/server/ledgerpb/ledgerpbconnect", "graven/internal/util/proxy", "graven/proof/saved", "graven/internal/format/retain", "graven/internal/service/retentionwire", "graven/record/encryption", "graven/record/retention", "graven/internal/format/stampkeys", "graven/proof/evidence", "graven/record/stamping", "graven/audit/pack", "graven/audit/pack/verify"},
	// Unless it wants to ask in SQL what is proven.
	"graven/client/sqlview":   {"graven", "graven/internal/format/retain", "graven/record/encryption", "graven/record/retention", "graven/client", "graven/proof", "graven/record", "graven/sql", "graven/sql/proven"},
	"graven/client/sqldriver": {"graven", "graven/client", "graven/client/sqlview", "graven/record", "graven/sql", "graven/sql/proven", "graven/sql/sqlstate", "graven/sql/syntax", "graven/sql/types"},
	// Many stores, each with processes of its own.
	"graven/tenants": {"graven/server/accesskey", "graven/server/s3", "graven/server/s3/sigv4", "graven/internal/fsx/osfs", "graven/local", "graven", "graven/internal/util/confine", "graven/internal/keeper", "graven/record", "graven/internal/util/proxy"},
	// What logs, witnesses and mirrors say to each other.
	"graven/tlog": {"graven/merkle", "graven/proof"},
	// Who asks them for a server.
	"graven/cosign": {"graven", "graven/merkle", "graven/proof", "graven/record", "graven/tlog"},
	// Keys in a process of their own.
	"graven/signer": {"graven/local", "graven", "graven/internal/fsx", "graven/merkle", "graven/proof", "graven/record"},
	// What watches logs, of any program.
	"graven/witness": {"graven", "graven/internal/fsx", "graven/merkle", "graven/proof", "graven/tlog"},
	// A mirror is a witness that also keeps the entries.
	"graven/mirror": {"graven", "graven/internal/fsx", "graven/internal/storage/tilestore", "graven/merkle", "graven/proof", "graven/tlog", "graven/witness"},
	// Web pages, which get all that they show from the API.
	"graven/console": {"graven", "graven/console/verifier", "graven/tlog", "graven/internal/util/proxy"},
	// A sync between machines.
	"graven/transport": {"graven", "graven/internal/fsx", "graven/internal/util/proxy", "graven/textfile"},
	// A second opinion: it knows nothing of the hall.
	"graven/audit": {
		"graven/client", "graven/internal/cache", "graven/internal/fsx", "graven/internal/fsx/osfs", "graven/internal/storage/statestore",
		"graven/merkle", "graven/proof", "graven/record", "graven/server/ledgerpb", "graven/state", "graven/tlog",
		"graven/internal/format/appendonly", "graven/internal/format/retain", "graven/internal/format/stampkeys", "graven/record/retention",
	},
	// Audit packages. Only their writer knows the engine.
	"graven/audit/pack":                 {"graven/merkle", "graven/proof", "graven/record", "graven/record/retention"},
	"graven/audit/pack/page":            {"graven/console/verifier"},
	"graven/audit/pack/internal/layout": {"graven/audit/pack", "graven/internal/format/retain", "graven/merkle", "graven/proof", "graven/record", "graven/record/encryption", "graven/record/retention", "graven/sql/proven"},
	"graven/audit/pack/verify": {
		"graven/audit/pack", "graven/audit/pack/internal/layout", "graven/internal/format/retain",
		"graven/merkle", "graven/proof", "graven/proof/evidence", "graven/proof/tsa", "graven/record", "graven/record/encryption", "graven/state",
	},
	"graven/audit/pack/export": {
		"graven", "graven/audit/pack", "graven/audit/pack/internal/layout", "graven/audit/pack/page", "graven/cosign/timestamps", "graven/internal/format/retain",
		"graven/merkle", "graven/proof/tsa", "graven/record", "graven/record/encryption", "graven/record/retention", "graven/record/stamping", "graven/sql/proven",
	},
	// The host, and the command on top.
	"graven/local": {"graven", "graven/internal/fsx/osfs", "graven/proof", "graven/record/retention", "graven/textfile"},
	"graven/cmd/graven": {
		"graven/cmd/graven/internal/ingestcmd",
		"graven/cmd/graven/internal/evictcmd",
		"graven/cmd/graven/internal/fetchcmd", "graven/cmd/graven/internal/lanecmd",
		"graven/cmd/graven/internal/admin", "graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/data",
		"graven/cmd/graven/internal/demo", "graven/cmd/graven/internal/serve", "graven/cmd/graven/internal/sqlcmd",
		"graven/cmd/graven/internal/retentioncmd", "graven/cmd/graven/internal/target", "graven/cmd/graven/internal/trust",
		"graven/cmd/graven/internal/timestampcmd",
		"graven",
	},
	// What the commands share.
	"graven/cmd/graven/internal/cli": {
		"graven/internal/fsx/private",
		"graven/record/anchoring",
		"graven/audit/pack",
		"graven/proof/evidence", "graven/proof/tsa", "graven/record/stamping",
		"graven/record/encryption",
		"graven", "graven/client", "graven/internal/util/replace", "graven/cmd/graven/internal/files/steady", "graven/proof", "graven/proof/saved",
		"graven/reads", "graven/record", "graven/sql/proven", "graven/textfile",
	},
	"graven/cmd/graven/internal/strictjson": {
		"graven/cmd/graven/internal/cli",
		"graven/internal/util/jsontext",
		"graven/record",
	},
	"graven/cmd/graven/internal/target": {
		"graven/internal/service/ingest", "graven/sql/sqlstate",
		"graven/internal/service/archive", "graven/internal/service/archive/s3bucket", "graven/server/accesskey",
		"graven/internal/service/federation", "graven/internal/service/lanes",
		"graven/cosign", "graven/internal/service/inspect",
		"graven/internal/storage/valueindex",
		"graven/cosign/anchors", "graven/cosign/timeproof", "graven/record/anchoring",
		"graven/cosign/timestamps", "graven/record/stamping",
		"graven/cmd/graven/internal/cli",
		"graven", "graven/client", "graven/client/sqlview", "graven/internal/util/proxy", "graven/cmd/graven/internal/files/steady", "graven/local",
		"graven/merkle", "graven/proof", "graven/reads", "graven/record", "graven/server", "graven/server/ledgerpb",
		"graven/server/ledgerpb/ledgerpbconnect", "graven/signer", "graven/sql", "graven/sql/changes", "graven/textfile",
		"graven/transport", "graven/record/encryption", "graven/record/retention",
	},
	// The commands, which never import each other.
	"graven/cmd/graven/internal/admin": {
		"graven/internal/service/archive", "graven/internal/service/archive/s3bucket",
		"graven/internal/service/lanes",
		"graven/client", "graven/internal/fsx/osfs", "graven/internal/service/inspect", "graven/server/maintenance",
		"graven/record/stamping",
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target",
		"graven", "graven/internal/service/backupset", "graven/local", "graven/merkle", "graven/proof", "graven/proof/saved", "graven/reads",
		"graven/cosign/timestamps", "graven/transport",
	},
	"graven/cmd/graven/internal/data": {
		"graven/internal/service/lanes",
		"graven/cosign/timestamps",
		"graven/audit/pack", "graven/audit/pack/export",
		"graven/internal/format/stampkeys", "graven/record/stamping",
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/strictjson", "graven/cmd/graven/internal/target",
		"graven", "graven/client", "graven/cmd/graven/internal/files/filetree", "graven/internal/util/replace", "graven/cmd/graven/internal/files/treemeta", "graven/local",
		"graven/merkle", "graven/proof", "graven/record", "graven/sql/changes", "graven/sql/proven", "graven/textfile",
		"graven/internal/format/retain", "graven/record/encryption", "graven/record/retention",
	},
	"graven/cmd/graven/internal/demo": {
		"graven/cmd/graven/internal/cli",
	},
	"graven/cmd/graven/internal/retentioncmd": {
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target",
		"graven", "graven/local", "graven/proof", "graven/record", "graven/record/retention", "graven/signer",
	},
	"graven/cmd/graven/internal/timestampcmd": {
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target",
		"graven", "graven/cosign/timestamps", "graven/proof/evidence", "graven/proof/tsa", "graven/record/stamping",
	},
	"graven/cmd/graven/internal/serve": {
		"graven/internal/service/archive", "graven/internal/service/archive/s3bucket", "graven/server/accesskey",
		"graven/internal/service/health",
		"graven/cosign/anchors",
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target",
		"graven", "graven/audit", "graven/cluster", "graven/cluster/mesh", "graven/console", "graven/cosign", "graven/local",
		"graven/mirror", "graven/proof", "graven/server", "graven/signer", "graven/sql", "graven/sql/sqlstate", "graven/sql/wire",
		"graven/tenants", "graven/witness",
		"graven/cosign/timestamps",
	},
	"graven/cmd/graven/internal/sqlcmd": {
		"graven/record/encryption",
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target",
		"graven", "graven/client", "graven/client/sqlview", "graven/cmd/graven/internal/sqlcmd/sqlscript", "graven/cmd/graven/internal/sqlcmd/tableload",
		"graven/cmd/graven/internal/sqlcmd/tabular", "graven/sql", "graven/sql/sqlstate", "graven/sql/syntax", "graven/textfile",
	},
	"graven/cmd/graven/internal/trust": {
		"graven/internal/service/federation", "graven/proof/custody",
		"graven/client", "graven/proof/anchor", "graven/proof/timed", "graven/record/anchoring",
		"graven/audit/pack", "graven/audit/pack/verify",
		"graven/cosign/timestamps", "graven/proof/evidence", "graven/proof/tsa",
		"graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/strictjson", "graven/cmd/graven/internal/target",
		"graven", "graven/cosign", "graven/local", "graven/proof", "graven/proof/saved", "graven/reads", "graven/record",
		"graven/server", "graven/sql/proven", "graven/internal/format/retain", "graven/record/encryption", "graven/record/retention",
	},
	// Packages with one job, for the command, the server and the client.
	"graven/internal/service/backupset":         {"graven", "graven/internal/fsx", "graven/internal/fsx/osfs", "graven/textfile"},
	"graven/cmd/graven/internal/files/filetree": {"graven", "graven/internal/util/replace", "graven/cmd/graven/internal/files/steady", "graven/cmd/graven/internal/files/treemeta", "graven/record", "graven/record/encryption"},
	"graven/internal/util/proxy":                {},
	"graven/internal/util/proxy/proxytest":      {"graven/internal/util/proxy"},
	"graven/internal/util/replace":              {},
	"graven/internal/testkit/savedtest":         {},
	"graven/cmd/graven/internal/files/treemeta": {},
	"graven/proof/saved":                        {"graven/proof", "graven/textfile"},
	"graven/server/budget":                      {},
	"graven/server/conditional":                 {},
	"graven/server/digest":                      {},
	"graven/server/idtoken":                     {},
	"graven/sql/changes":                        {"graven", "graven/record/retention", "graven/record", "graven/sql/proven", "graven/sql/types", "graven/sql/internal/lineage"},
	// What make dist runs.
	"graven/packaging/tarball": {},
	// For tests alone.
	"graven/internal/testkit/vaulttest": {
		"graven/internal/engine/base", "graven/internal/engine/vaultdir", "graven/internal/engine/rules", "graven/internal/engine/ledger", "graven/internal/engine/prove", "graven/internal/engine/vault", "graven/internal/engine/store", "graven/internal/maintenance/check", "graven/internal/maintenance/scrub", "graven/internal/maintenance/backup", "graven/internal/maintenance/repair", "graven/internal/maintenance/delta",
		"graven/internal/fsx", "graven/internal/testkit/tally", "graven/internal/wal", "graven/merkle", "graven/proof", "graven/record", "graven/state",
	},
	"graven/internal/testkit/anchortest":          {"graven/merkle", "graven/proof", "graven/record/anchoring"},
	"graven/internal/tests/e2e":                   {},
	"graven/faults":                               {},
	"graven/internal/testkit/simnet":              {},
	"graven/internal/testkit/speed":               {},
	"graven/internal/testkit/tally":               {},
	"graven/internal/testkit/tally/run":           {},
	"graven/internal/testkit/tally/sweeps":        {},
	"graven/internal/testkit/tally/table":         {"graven/internal/testkit/tally"},
	"graven/internal/engine/founding":             {"graven/internal/engine/ledger", "graven/internal/engine/base", "graven/internal/fsx", "graven/internal/storage/journal", "graven/internal/engine/logscan", "graven/internal/engine/vaultdir", "graven/proof", "graven/record", "graven/rescue"},
	"graven/internal/engine/signingkeys":          {"graven/internal/engine/base", "graven/internal/fsx", "graven/internal/engine/rules", "graven/internal/engine/vaultdir", "graven/merkle", "graven/proof", "graven/record"},
	"graven/faults/matrix":                        {},
	"graven/internal/fsx/private":                 {},
	"graven/internal/service/health":              {"graven/internal/fsx"},
	"graven/internal/service/inspect":             {"graven", "graven/cosign/timestamps", "graven/merkle", "graven/reads", "graven/record", "graven/server/maintenance"},
	"graven/internal/engine/snapshot":             {"graven/internal/engine/base", "graven/internal/storage/block", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/engine/ledger", "graven/internal/engine/logscan", "graven/internal/engine/vaultdir", "graven/record"},
	"graven/internal/maintenance/transfer":        {"graven/internal/engine/base", "graven/internal/storage/block", "graven/internal/cache", "graven/internal/fsx", "graven/internal/storage/index", "graven/internal/storage/journal", "graven/internal/engine/ledger", "graven/internal/engine/logscan", "graven/internal/engine/signingkeys", "graven/internal/engine/snapshot", "graven/internal/storage/statestore", "graven/internal/storage/tilestore", "graven/internal/engine/vault", "graven/internal/engine/vaultdir", "graven/merkle", "graven/proof", "graven/record", "graven/rescue", "graven/state"},
	"graven/server/maintenance":                   {},
	"graven/cmd/graven/internal/fetchcmd":         {"graven", "graven/client", "graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target", "graven/internal/service/federation", "graven/proof"},
	"graven/cmd/graven/internal/lanecmd":          {"graven", "graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target", "graven/internal/service/lanes", "graven/local", "graven/proof", "graven/record", "graven/transport"},
	"graven/cmd/graven-envelope":                  {"graven", "graven/internal/envelope", "graven/internal/envelope/host", "graven/internal/envelope/image", "graven/internal/envelope/port", "graven/internal/envelope/web", "graven/internal/envelope/wire", "graven/internal/fsx", "graven/internal/fsx/private", "graven/merkle", "graven/proof", "graven/textfile"},
	"graven/internal/envelope":                    {"graven", "graven/internal/envelope/guest", "graven/internal/envelope/guestbuild", "graven/internal/envelope/host", "graven/internal/envelope/image", "graven/internal/envelope/port", "graven/internal/envelope/sandbox", "graven/internal/envelope/wire", "graven/internal/fsx", "graven/internal/fsx/osfs", "graven/local", "graven/proof", "graven/signer"},
	"graven/internal/envelope/guest":              {"graven/internal/engine/pace", "graven", "graven/internal/envelope/wire", "graven/merkle", "graven/proof", "graven/record"},
	"graven/internal/envelope/guestbuild":         {"graven/internal/envelope/wasmopt"},
	"graven/internal/envelope/host":               {"graven/internal/storage/block", "graven/internal/envelope/port", "graven/internal/fsx", "graven/internal/storage/journal", "graven/internal/keeper", "graven/record"},
	"graven/internal/envelope/image":              {"graven/internal/fsx", "graven/internal/fsx/osfs"},
	"graven/internal/envelope/image/simdevice":    {},
	"graven/internal/envelope/port":               {"graven/internal/fsx"},
	"graven/internal/envelope/sandbox":            {"graven/internal/envelope/wire", "graven/internal/envelope/port"},
	"graven/internal/envelope/web":                {"graven", "graven/internal/envelope/wire", "graven/internal/util/jsontext", "graven/record", "graven/server/conditional", "graven/server/digest", "graven/tlog"},
	"graven/internal/envelope/wire":               {"graven", "graven/merkle", "graven/proof", "graven/record"},
	"graven/internal/service/federation":          {"graven/internal/service/lanes", "graven", "graven/client", "graven/proof", "graven/proof/custody", "graven/record", "graven/record/encryption"},
	"graven/internal/service/lanes":               {"graven", "graven/merkle", "graven/proof", "graven/record"},
	"graven/proof/custody":                        {"graven/proof", "graven/record", "graven/record/encryption"},
	"graven/internal/envelope/wasmopt":            {},
	"graven/cmd/graven/internal/evictcmd":         {"graven", "graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target", "graven/internal/service/archive", "graven/internal/service/archive/s3bucket"},
	"graven/internal/service/archive":             {"graven", "graven/internal/service/backupset", "graven/internal/format/backupwire", "graven/internal/service/lanes", "graven/proof", "graven/record", "graven/record/retention"},
	"graven/internal/service/archive/archivetest": {"graven", "graven/internal/service/archive", "graven/record/retention"},
	"graven/internal/service/archive/s3bucket":    {"graven", "graven/internal/service/archive", "graven/record/retention"},
	"graven/internal/format/backupwire":           {},
	"graven/internal/maintenance/evict":           {"graven/internal/engine/base", "graven/internal/storage/block", "graven/internal/fsx", "graven/internal/engine/ledger", "graven/internal/format/retain", "graven/internal/engine/vault", "graven/record"},
	"graven/server/accesskey":                     {"graven/internal/fsx/private"},
	"graven/server/s3":                            {"graven", "graven/reads", "graven/record", "graven/record/retention", "graven/server/conditional", "graven/server/s3/multipart", "graven/server/s3/object", "graven/server/s3/sigv4"},
	"graven/server/s3/multipart":                  {"graven", "graven/record", "graven/server/s3/object", "graven/server/s3/sigv4"},
	"graven/server/s3/object":                     {"graven", "graven/record", "graven/record/encryption", "graven/record/retention"},
	"graven/server/s3/sigv4":                      {},
	"graven/internal/storage/hashpair":            {},
	"graven/clients/conformance":                  {},
	"graven/cmd/graven/internal/ingestcmd":        {"graven", "graven/cmd/graven/internal/cli", "graven/cmd/graven/internal/target", "graven/internal/service/ingest", "graven/internal/service/ingest/immudb", "graven/internal/service/ingest/postgres"},
	"graven/internal/service/ingest":              {"graven", "graven/sql", "graven/sql/sqlstate"},
	"graven/internal/service/ingest/immudb":       {"graven", "graven/internal/service/ingest", "graven/merkle", "graven/record", "graven/sql/sqlstate"},
	"graven/internal/service/ingest/postgres":     {"graven", "graven/internal/service/ingest", "graven/sql/sqlstate", "graven/sql/types"},
	"graven/packaging/wheel":                      {},
}

// light are the rooms that an auditor compiles, and what they may need from
// outside the standard library.
var light = map[string][]string{
	"graven/internal/cache": {}, "graven/merkle": {}, "graven/record": {}, "graven/state": {},
	"graven/proof": {"golang.org/x/mod/sumdb/note", "filippo.io/mldsa"},
}

// hosts may reach the operating system. All other rooms get files, clock and
// randomness through small interfaces. What only tests use may as well.
var hosts = []string{
	"graven/cmd/graven/internal/ingestcmd", "graven/internal/service/ingest", "graven/internal/service/ingest/immudb", "graven/internal/service/ingest/postgres",
	"graven/clients/conformance", "graven/packaging/wheel",
	"graven/audit/pack/export", "graven/audit/pack/verify",
	"graven/audit",
	"graven/client",
	"graven/client/sqldriver",
	"graven/cluster",
	"graven/cluster/mesh",
	"graven/cmd/graven",
	"graven/cmd/graven-envelope",
	"graven/cmd/graven/internal/admin",
	"graven/cmd/graven/internal/cli",
	"graven/cmd/graven/internal/data",
	"graven/cmd/graven/internal/demo",
	"graven/cmd/graven/internal/evictcmd",
	"graven/cmd/graven/internal/fetchcmd",
	"graven/cmd/graven/internal/lanecmd",
	"graven/cmd/graven/internal/retentioncmd",
	"graven/cmd/graven/internal/serve",
	"graven/cmd/graven/internal/sqlcmd",
	"graven/cmd/graven/internal/target",
	"graven/cmd/graven/internal/timestampcmd",
	"graven/cmd/graven/internal/trust",
	"graven/console",
	"graven/cosign",
	"graven/cosign/anchors",
	"graven/cosign/timestamps",
	"graven/internal/testkit/anchortest",
	"graven/internal/service/archive", "graven/internal/service/archive/s3bucket",
	"graven/internal/util/confine",
	"graven/internal/envelope",
	"graven/internal/envelope/guestbuild",
	"graven/internal/envelope/image",
	"graven/internal/envelope/image/simdevice",
	"graven/internal/envelope/sandbox",
	"graven/internal/envelope/web",
	"graven/cmd/graven/internal/files/filetree",
	"graven/internal/testkit/forgetest",
	"graven/internal/fsx/osfs", "graven/internal/fsx/private",
	"graven/internal/fsx/syncbatch",
	"graven/internal/keeper",
	"graven/internal/util/proxy",
	"graven/internal/util/proxy/proxytest",
	"graven/internal/util/replace",
	"graven/internal/testkit/retentiontest",
	"graven/internal/service/retentionwire",
	"graven/internal/testkit/simnet",
	"graven/cmd/graven/internal/files/steady",
	"graven/internal/testkit/tally",
	"graven/internal/testkit/tally/run",
	"graven/internal/testkit/tally/sweeps",
	"graven/internal/testkit/tally/table",
	"graven/internal/testkit/vaulttest",
	"graven/local",
	"graven/mirror",
	"graven/packaging/tarball",
	"graven/proof/tsa",
	"graven/proof/tsa/tsatest",
	"graven/record/anchoring",
	"graven/server",
	"graven/server/accesskey", "graven/server/s3", "graven/server/s3/multipart", "graven/server/s3/sigv4",
	"graven/server/budget",
	"graven/server/conditional",
	"graven/server/digest",
	"graven/server/idtoken",
	"graven/server/ledgerpb",
	"graven/server/ledgerpb/ledgerpbconnect",
	"graven/signer",
	"graven/sql/wire",
	"graven/tenants",
	"graven/tlog",
	"graven/transport",
	"graven/witness",
}

// ambient is what only hosts may import.
var ambient = []string{"os", "os/", "net", "net/", "syscall", "crypto/rand", "math/rand", "math/rand/", "golang.org/x/sys/", "plugin", "unsafe"}

type room struct {
	ImportPath string
	Dir        string
	Doc        string
	Imports    []string
	GoFiles    []string
}

func rooms(t *testing.T) []room {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Dir,Doc,Imports,GoFiles", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var list []room
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var r room
		if err := dec.Decode(&r); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if len(r.GoFiles) > 0 {
			list = append(list, r)
		}
	}
	if len(list) < len(floors) {
		t.Fatalf("go list found %d rooms, the plan has %d", len(list), len(floors))
	}
	return list
}

func TestFloors(t *testing.T) {
	for _, r := range rooms(t) {
		may, planned := floors[r.ImportPath]
		if !planned {
			t.Errorf("%s has no entry in the table of allowed imports", r.ImportPath)
		}
		for _, i := range r.Imports {
			if (i == "graven" || strings.HasPrefix(i, "graven/")) && !slices.Contains(may, i) {
				t.Errorf("%s imports %s, which the table of allowed imports does not list for it", r.ImportPath, i)
			}
		}
		if r.Doc == "" {
			t.Errorf("%s has no package documentation", r.ImportPath)
		}
	}
}

func TestLightSideStaysLight(t *testing.T) {
	for _, r := range rooms(t) {
		may, ok := light[r.ImportPath]
		if !ok {
			continue
		}
		for _, i := range r.Imports {
			if strings.Contains(strings.SplitN(i, "/", 2)[0], ".") && !slices.Contains(may, i) {
				t.Errorf("%s imports %s: an auditor should not have to trust it", r.ImportPath, i)
			}
		}
	}
}

func TestNoAmbientAuthority(t *testing.T) {
	for _, r := range rooms(t) {
		if slices.Contains(hosts, r.ImportPath) {
			continue
		}
		for _, i := range r.Imports {
			for _, a := range ambient {
				if i == "net/netip" || i == "net/url" {
					continue // it only parses and formats addresses
				}
				if i == "unsafe" && r.ImportPath == "graven/sql/engine" {
					continue // SQLite has no other way to hear how much memory and disk it may take
				}
				if i == a || strings.HasSuffix(a, "/") && strings.HasPrefix(i, a) {
					t.Errorf("%s imports %s: only hosts may", r.ImportPath, i)
				}
			}
		}
		for _, f := range r.GoFiles {
			checkClock(t, filepath.Join(r.Dir, f))
		}
	}
}

// checkClock looks for uses of the machine's clock and timers.
func checkClock(t *testing.T, file string) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := sel.X.(*ast.Ident); ok && x.Name == "time" {
			switch sel.Sel.Name {
			case "Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Sleep":
				t.Errorf("%s uses time.%s: the clock comes from the host", file, sel.Sel.Name)
			}
		}
		return true
	})
}

// TestBuildsElsewhere builds the core for a place without an operating system,
// and the command for the machines that it is shipped to.
func TestBuildsElsewhere(t *testing.T) {
	core := []string{".", "./merkle", "./record", "./state", "./proof"}
	for _, b := range []struct {
		os, arch string
		what     []string
		deep     bool // another system of 64 bits: built in the deep run only
	}{
		{"wasip1", "wasm", core, false},
		{"linux", "arm", []string{"./cmd/graven"}, false},
		{"linux", "arm64", []string{"./cmd/graven"}, true},
		{"darwin", "arm64", []string{"./cmd/graven"}, true},
		{"freebsd", "amd64", []string{"./cmd/graven"}, true},
		{"windows", "amd64", []string{"./client"}, true},
	} {
		t.Run(b.os+"/"+b.arch, func(t *testing.T) {
			if b.deep && os.Getenv("GRAVEN_DEEP") == "" {
				t.Skip("a cross build takes minutes; make test-deep runs this one")
			}
			if testing.Short() {
				t.Skip("a cross build takes minutes; make test-faults runs this one")
			}
			args := []string{"build"}
			if len(b.what) == 1 {
				args = append(args, "-o", os.DevNull)
			}
			cmd := exec.Command("go", append(args, b.what...)...)
			cmd.Env = append(os.Environ(), "GOOS="+b.os, "GOARCH="+b.arch, "CGO_ENABLED=0")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}

// TestFilesStaySmall keeps every file one thought.
func TestFilesStaySmall(t *testing.T) {
	files := 0
	for _, r := range rooms(t) {
		for _, f := range r.GoFiles {
			files++
			text, err := os.ReadFile(filepath.Join(r.Dir, f))
			if err != nil {
				t.Fatal(err)
			}
			if n := bytes.Count(text, []byte{'\n'}); n > 600 && !bytes.HasPrefix(text, []byte("// Code generated ")) {
				t.Errorf("%s/%s has %d lines; is it one thought?", r.ImportPath, f, n)
			}
		}
	}
	if files == 0 {
		t.Fatal("no files were looked at")
	}
}

// TestDiskIsPlain: only what travels is compressed, the archives of the command and what nodes
// of a cluster read from each other. So nothing else needs a library for that.
func TestDiskIsPlain(t *testing.T) {
	travels := []string{"graven/cluster", "graven/cmd/graven/internal/admin"}
	for _, r := range rooms(t) {
		for _, i := range r.Imports {
			if strings.HasPrefix(i, "github.com/klauspost/") && !slices.Contains(travels, r.ImportPath) {
				t.Errorf("%s imports %s", r.ImportPath, i)
			}
		}
	}
}

// engine lists the packages of the engine from the bottom up.
var engine = []string{"base", "vaultdir", "logscan", "rules", "signingkeys", "datakeys", "ledger", "founding", "snapshot", "prove", "vault", "transfer", "retentionadmin", "disposal", "evict", "store", "check", "scrub", "backup", "repair", "delta"}

// TestEngineLayers keeps the engine's packages in their order, and of a size that one can read. Other packages use the
// engine through the root package. Only the cluster, which replicates below that API, uses it directly.
func TestEngineLayers(t *testing.T) {
	layer := func(path string) int { return slices.Index(engine, strings.TrimPrefix(path, "graven/internal/")) }
	direct := []string{"graven", "graven/cluster", "graven/internal/testkit/vaulttest"}
	for _, r := range rooms(t) {
		own := layer(r.ImportPath)
		for _, i := range r.Imports {
			if layer(i) > own && !slices.Contains(direct, r.ImportPath) || own >= 0 && i == "graven" {
				t.Errorf("%s must not import %s", r.ImportPath, i)
			}
		}
		lines := 0
		for _, f := range r.GoFiles {
			text, err := os.ReadFile(filepath.Join(r.Dir, f))
			if err != nil {
				t.Fatal(err)
			}
			lines += bytes.Count(text, []byte{'\n'})
		}
		if own >= 0 && lines > 8000 {
			t.Errorf("%s has %d lines; take a job out of it", r.ImportPath, lines)
		}
	}
}
