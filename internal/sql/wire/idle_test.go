package wire

import "testing"

func TestIdleTimeouts(t *testing.T) {
	address := listen(t)
	for text, want := range map[string]string{
		"SET idle_session_timeout = 1":                       "57P05",
		"SET idle_in_transaction_session_timeout = 1; BEGIN": "25P03",
	} {
		c := connect(t, address, "admin", secret)
		if _, err := c.Exec(t.Context(), text); err != nil {
			t.Fatal(err)
		}
		if err := c.PgConn().WaitForNotification(t.Context()); codeOf(err) != want {
			t.Errorf("%s: %v, expected %s", text, err, want)
		}
	}
}
