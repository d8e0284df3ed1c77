package tenants_test

import (
	"strings"
	"testing"

	"graven/internal/server/tenants"
)

// No address in this test is dialled or looked up.
func TestDestinations(t *testing.T) {
	for _, c := range []struct{ rule, allowed, refused string }{
		{"Keys.example:443", "keys.example:443 KEYS.example:443", "keys.example:444 a.keys.example:443 keys.example.evil.test:443 \u212aeys.example:443 :443 keys.example keys.example:https"},
		{"acme=192.0.2.0/24:7412", "192.0.2.7:7412 [::ffff:192.0.2.7]:7412", "192.0.3.7:7412 192.0.2.7:7413 192.0.2.7.example:7412 192.0.2.07:7412 :7412"},
		{"192.0.2.1:*", "192.0.2.1:1 192.0.2.1:65535", "192.0.2.1:0 192.0.2.1:65536 192.0.2.1:* 192.0.2.2:1"},
		{"[2001:db8::/32]:443", "[2001:db8::1]:443", "[2001:db9::1]:443 [2001:db8::1%eth0]:443"},
		{"beta=keys.example:443", "", "keys.example:443"},
	} {
		d, err := tenants.ParseDestination(c.rule)
		if err != nil {
			t.Fatalf("%s: %v", c.rule, err)
		}
		for want, addresses := range map[bool]string{true: c.allowed, false: c.refused} {
			for address := range strings.FieldsSeq(addresses) {
				if d.Allows("acme", address) != want {
					t.Errorf("%s allows %s: expected %v", c.rule, address, want)
				}
			}
		}
	}
	for _, rule := range []string{"", "keys.example", ":443", "*:443", "*.example:443", "a:0", "a:70000", "https://a:443", "=a:1", "Acme=a:1", "192.0.2.0/33:1"} {
		if _, err := tenants.ParseDestination(rule); err == nil {
			t.Errorf("%q was accepted", rule)
		}
	}
	if list, err := tenants.ParseDestinations("# witnesses\r\na:1 # first\r\n\nacme=b:2\n"); err != nil || len(list) != 2 {
		t.Errorf("a file gives %v, %v", list, err)
	}
	if list, err := tenants.ParseDestinations("a:1\nb\n"); list != nil || err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("a file with a mistake gives %v, %v", list, err)
	}
}
