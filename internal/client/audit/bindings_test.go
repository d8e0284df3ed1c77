package audit_test

import (
	"fmt"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/server"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/tally"
)

// TestForgedBindings is [TestForgedRetention] for records that break a binding.
func TestForgedBindings(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	l, ctx := newLedger(t), t.Context()
	must(server.Grant{Credential: server.TokenCredential(auditorToken), Actor: "auditor", Roles: []string{"audit"}}.Put(ctx, l.vault, retention.Change{Actor: "alice"}))
	l.setClass("people", "none")
	l.setClass("other", "none")
	admin, prefix := disposal.RetentionOf(l.vault), retention.Scope{Kind: retention.OfPrefix, Value: "forged"}
	must(admin.Bind(ctx, retention.Binding{Class: "people", Scope: prefix, RequireSubject: true}, officer))
	must(admin.Bind(ctx, retention.Binding{Class: "people", Scope: retention.Scope{Kind: retention.OfTable, Value: "orders"}}, officer))
	inSQL := func(key, text string) forgetest.Forgery {
		return forgetest.Forgery{Space: record.SpaceSQL, Writes: []forgetest.Write{{Key: key, Value: &text}}}
	}
	orders := func(number int, class string) forgetest.Forgery {
		return inSQL(string(retain.DefinitionKey("orders")), fmt.Sprintf(`{"name":"orders","table":%d,"class":%q}`, number, class))
	}
	must(l.vault.Commit(ctx, forgetest.Tx(orders(1, "people").Writes)))
	dataKey := func(class, subject string) string {
		key := "unbound/" + class + subject // a later version would inherit the subject
		l.putIn(class, subject, key)
		return must(encryption.ParseKeyID(must(admin.Show(ctx, []byte(key)))[0].DataKey)).Name()
	}
	keeping{ledger: l}.judge(t, []forged{
		{"a value that fits", value("people", dataKey("people", "carol")), ""},
		{"clear text", value("", ""), "but a value is not encrypted"},
		{"no subject", value("people", dataKey("people", "")), "but a value has no data subject"},
		{"another class", value("other", dataKey("other", "carol")), `cannot have class "other"`},
		{"the key of another class", value("", dataKey("other", "carol")), `but a value is encrypted for class "other"`},
		{"a row of another table", inSQL("a2 a0 a1 ", "{}"), ""},
		{"a row in clear text", inSQL("a1 a0 a1 ", "{}"), "but a row is not encrypted"},
		{"a table without its class", orders(1, ""), `but table "orders" is not encrypted`},
		{"a table without its marker", orders(2, "people"), "without the marker"},
		{"unbind without an override", facts(forgetest.Write{Key: retain.BindKey(prefix)}), "requires an override"},
	})
}
