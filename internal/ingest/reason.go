package ingest

import "graven/internal/sql"

// Reason returns what [DB.SetReason] has set.
func (db *DB) Reason() string { return db.reason }

// Because returns a statement that gives its transaction another reason. The later transactions of the same [DB.Commit]
// may keep it, unless they set their own.
func Because(reason string) Statement { return setLocal(sql.ReasonSetting, reason) }

// For is [Because] for the claimed actor.
func For(claimedActor string) Statement { return setLocal(sql.ClaimedActorSetting, claimedActor) }

func setLocal(name, value string) Statement {
	return Statement{SQL: "SELECT set_config('" + name + "', $1, true)", Args: Texts(value)}
}
