package trust

import "testing"

func TestParseTableGrants(t *testing.T) {
	for value, want := range map[string]string{
		"Orders=SELECT, insert": "orders=select,insert", `sales."Big ""=One"=ddl`: `sales.Big "=One=ddl`, "public.t=select": "t=select",
		"public.*=select": "public.*=select", "*=all": "*=select,insert,update,delete,ddl",
		"orders": "", "orders=": "", "=select": "", "a.b.c=select": "", "*.t=select": "", `"*"=select`: "", "ord*=select": "",
	} {
		list, err := parseTableGrants([]string{value})
		if got := formatTableGrants(list); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v; expected %q", value, got, err, want)
		}
	}
}
