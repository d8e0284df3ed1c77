package target

import (
	"graven/internal/server"
	"graven/internal/sql"
)

// SQLUsers translates the result of [server.SQLUsers] for [sql.Options].
func SQLUsers(list []server.SQLUser, err error) ([]sql.User, error) {
	users := make([]sql.User, len(list))
	for i, u := range list {
		users[i] = sql.User{Name: u.Actor, Expires: u.Expires}
		if u.Limits != nil {
			users[i].Restricted = Restriction(u.Limits)
		}
		for need, allowed := range []bool{sql.ToRead: u.Read, sql.ToWrite: u.Write, sql.ToAudit: u.Monitor, sql.ToMonitor: u.Monitor, sql.ToManage: u.Manage} {
			if allowed {
				users[i].Allowed = append(users[i].Allowed, sql.Need(need))
			}
		}
	}
	return users, err
}

// Restriction translates a guest's limits for a SQL session, which enforces them.
func Restriction(limits *server.TableLimits) *sql.RestrictedError {
	actions := map[string]sql.Action{
		"select": sql.ActionSelect, "insert": sql.ActionInsert, "update": sql.ActionUpdate, "delete": sql.ActionDelete, "ddl": sql.ActionDDL,
	}
	rights := &sql.RestrictedError{Tables: make(map[string]sql.Action, len(limits.Tables)), Keys: limits.Keys, Proofs: limits.Proofs}
	for _, t := range limits.Tables {
		for _, name := range t.Actions {
			rights.Tables[t.Table] |= actions[name]
		}
	}
	return rights
}
