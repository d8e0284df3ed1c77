package wire

import (
	"cmp"
	"math"
	"strings"

	"graven/internal/sql/sqlstate"
)

func badGreetings() []badInput {
	options := strings.Repeat("x", 10<<20)
	return []badInput{
		{"nothing at all", nil, "!"},
		{"half a length", []byte{0, 0}, "!"},
		{"a length of 0", sized(0, 0)[1:], "!08P01"},
		{"a length of 3", sized(0, 3)[1:], "!08P01"},
		{"a length of 4 and nothing", sized(0, 4)[1:], "!08P01"},
		{"a length of 7", sized(0, 7, []byte{0, 3, 0})[1:], "!08P01"},
		{"a negative length", sized(0, -1, version3)[1:], "!08P01"},
		{"a length of 2 GiB", sized(0, math.MaxInt32, version3)[1:], "!08P01"},
		{"a length that ends within the user", sized(0, 12, version3, "user", "alice", "")[1:], "!08P01"},
		{"a length beyond what comes", sized(0, 500, version3, "user", "alice", "")[1:], "!"},
		{"version 0.0", greeting(0, "user", "alice", ""), "!0A000"},
		{"version 2.0", greeting(2<<16, "user", "alice", ""), "!0A000"},
		{"version 4.0", greeting(4<<16, "user", "alice", ""), "!0A000"},
		{"version 3.9999", greeting(version3+9999, "user", "alice", ""), "!0A000"},
		{"a greeting of HTTP", []byte("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"), "!08P01"},
		{"a greeting of TLS", []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"), "!08P01"},
		{"a version and no more", greeting(version3), "!08P01"},
		{"no terminator", greeting(version3, []byte("user\x00alice")), "!08P01"},
		{"a name without a value", greeting(version3, "user"), "!08P01"},
		{"another byte for a terminator", greeting(version3, "user", "alice", byte(7)), "!08P01"},
		{"no user", greeting(version3, "database", "main", ""), "!28000"},
		{"an empty user", greeting(version3, "user", "", ""), "!28000"},
		{"10 MB of options", greeting(version3, "user", "alice", "options", options, ""), "!08P01"},
		{"a TLS request of half its length", sized(0, 8, []byte{4, 210})[1:], "!"},
		{"a TLS request that says 4 bytes more", sized(0, 12, 80877103, 0)[1:], "!"},
		{"a TLS request and a bad greeting", join(greeting(80877103), sized(0, 5, byte(0))[1:]), "!"},
		{"a GSS request, and nothing", greeting(80877104), "!"},
		{"a cancellation without a key", greeting(80877102, 1), "!08P01"},
		{"a cancellation of nobody", greeting(80877102, 1, 2), "!"},
		{"a cancellation with a long key", greeting(80877102, 1, make([]byte, 300)), "!08P01"},
		{"a query for a password", join(greeting(version3, "user", "alice", ""), message('Q', "SELECT 1")), "!08P01"},
		{"a password without an end", join(greeting(version3, "user", "alice", ""), message('p', []byte("any"))), "!08P01"},
		{"a password of 2 GiB", join(greeting(version3, "user", "alice", ""), sized('p', math.MaxInt32)), "!08P01"},
		{"a wrong password", join(greeting(version3, "user", "guest", ""), message('p', "x")), "!28P01"},
		{"a password of 15 KB", join(greeting(version3, "user", "guest", ""), message('p', strings.Repeat("x", 15_000))), "!28P01"},
	}
}

func firstProof(text string) []byte { return message('p', "SCRAM-SHA-256", len(text), []byte(text)) }

// badProofs are what comes for a password that is not to be sent.
var badProofs = []struct {
	name  string
	first []byte
	then  func(nonce string) []byte // nil: nothing; nonce is the server's
	want  string
}{
	{"another mechanism", message('p', "SCRAM-SHA-1", 4, []byte("n,,n")), nil, "!08P01"},
	{"a mechanism that binds a channel", message('p', "SCRAM-SHA-256-PLUS", 4, []byte("p=tls-unique,,n=,r=x")), nil, "!08P01"},
	{"a mechanism without an end", message('p', []byte("SCRAM-SHA-256")), nil, "!08P01"},
	{"a mechanism and nothing behind it", message('p', "SCRAM-SHA-256"), nil, "!08P01"},
	{"an empty proof", message('p'), nil, "!08P01"},
	{"a proof without a nonce", firstProof("n,,n=admin"), nil, "!28P01"},
	{"a proof that binds a channel", firstProof("p=tls-unique,,n=,r=abc"), nil, "!28P01"},
	{"a proof of noise", firstProof("\x00\xff\xfe,,,,===="), nil, "!28P01"},
	{"a proof of 16 MB", sized('p', 16<<20), nil, "!08P01"},
	{"a statement for a proof", message('Q', "SELECT 1"), nil, "!08P01"},
	{"half a proof", sized('p', 200, "SCRAM-SHA-256"), nil, "!"},
	{"a proof, and then nothing", firstProof("n,,n=,r=abc"), func(string) []byte { return nil }, "!"},
	{"a proof, and then an empty one", firstProof("n,,n=,r=abc"), func(string) []byte { return message('p') }, "!28P01"},
	{"the same proof again", firstProof("n,,n=,r=abc"), func(string) []byte { return firstProof("n,,n=,r=abc") }, "!28P01"},
	{"a proof with the client's nonce alone", firstProof("n,,n=,r=abc"), func(string) []byte { return message('p', []byte("c=biws,r=abc,p=AAAA")) }, "!28P01"},
	{"a proof with the nonce of another login", firstProof("n,,n=,r=abc"), func(n string) []byte {
		return message('p', []byte("c=biws,r=abc"+strings.ToUpper(n[3:])+"0,p="+strings.Repeat("A", 43)+"="))
	}, "!28P01"},
	{"a proof that is wrong", firstProof("n,,n=,r=abc"), func(n string) []byte {
		return message('p', []byte("c=biws,r="+n+",p="+strings.Repeat("A", 43)+"="))
	}, "!28P01"},
	{"a proof that is no base64", firstProof("n,,n=,r=abc"), func(n string) []byte { return message('p', []byte("c=biws,r="+n+",p=%%%")) }, "!28P01"},
	{"a proof that is missing", firstProof("n,,n=,r=abc"), func(n string) []byte { return message('p', []byte("c=biws,r="+n)) }, "!28P01"},
}

func badMessages() []badInput {
	parse := message('P', "", "SELECT 1", int16(0))
	bind := message('B', "", "", int16(0), int16(0), int16(0))
	copying := message('Q', "COPY a FROM STDIN")
	portals := message('P', "x", "SELECT repeat('x', 1000000), set_config('a.b', 'c', false) FROM generate_series(1, 60)", int16(0)) // others are not kept
	for i := range 5 {
		portals = join(portals, message('B', string(rune('a'+i)), "x", int16(0), int16(0), int16(0)), message('E', string(rune('a'+i)), 1))
	}
	list := []badInput{
		{"a query of 2 GiB that does not come", sized('Q', math.MaxInt32, "SELECT 1"), "!08P01"},
		{"a query one byte over the limit", sized('Q', maxMessage+5, "SELECT 1"), "!08P01"},
		{"a query of 64 MiB that does not come", sized('Q', maxMessage+4, "SELECT 1"), "!"},
		{"a query with a negative length", sized('Q', -2147483648, "SELECT 1"), "!08P01"},
		{"a query without an end", message('Q', []byte("SELECT 1")), "08P01"},
		{"a query with a NUL in it", message('Q', "SELECT 1\x00DELETE FROM a"), "08P01"},
		{"an empty message of type Q", message('Q'), "08P01"},
		{"a password behind the login", message('p', "any"), "!08P01"},
		{"a greeting behind the login", greeting(version3, "user", "alice", ""), "!"},
		{"a call of a function by its number", message('F', 1598, int16(0), int16(0), int16(0)), "0A000"},
		{"a call of a function that is cut off", message('F', 1), "08P01"},
		{"Execute without Bind", message('E', "", 0), sqlstate.NoCursor},
		{"Execute of a portal that is not there", message('E', "nowhere", 0), sqlstate.NoCursor},
		{"Execute without a number of rows", message('E', ""), "08P01"},
		{"Bind to a statement that is not there", message('B', "", "nowhere", int16(0), int16(0), int16(0)), sqlstate.NoStatement},
		{"Describe of no statement", message('D', byte('S'), "nowhere"), sqlstate.NoStatement},
		{"Describe of no portal", message('D', byte('P'), "nowhere"), sqlstate.NoCursor},
		{"Describe of another kind", message('D', byte('?'), "nowhere"), "08P01"},
		{"Describe of nothing", message('D'), "08P01"},
		{"Close of another kind", message('C', byte('?'), "x"), "08P01"},
		{"Close without a name", message('C', byte('S')), "08P01"},
		{"Parse without types", message('P', "", "SELECT 1"), "08P01"},
		{"Parse that promises 65,535 types", message('P', "", "SELECT 1", int16(-1)), "08P01"},
		{"Parse with a type that is not there", message('P', "", "SELECT $1", int16(1), 999999), sqlstate.UndefinedObject},
		{"Parse of two statements", message('P', "", "SELECT 1; SELECT 2", int16(0)), sqlstate.Syntax},
		{"Parse of a name that is taken", join(message('P', "x", "SELECT 1", int16(0)), message('P', "x", "SELECT 1", int16(0))), "42P05"},
		{"Bind to a portal that is taken", join(parse, message('B', "x", "", int16(0), int16(0), int16(0)), message('B', "x", "", int16(0), int16(0), int16(0))), "42P03"},
		{"Bind with a value too many", join(parse, message('B', "", "", int16(0), int16(1), -1, int16(0))), "08P01"},
		{"Bind that promises 65,535 values", join(parse, message('B', "", "", int16(0), int16(-1))), "08P01"},
		{"Bind with 65,535 values", join(parse, message('B', "", "", int16(0), int16(-1), []byte(strings.Repeat("\xff", 4*65535)), int16(0))), "08P01"},
		{"Bind with a value of a negative length", join(parse, message('B', "", "", int16(0), int16(1), -2, int16(0))), "08P01"},
		{"Bind with a value of 2 GiB", join(parse, message('B', "", "", int16(0), int16(1), math.MaxInt32, int16(0))), "08P01"},
		{"Bind with two formats for no value", join(parse, message('B', "", "", int16(2), int16(1), int16(1), int16(0), int16(0))), "08P01"},
		{"Bind with two formats for one column", join(parse, message('B', "", "", int16(0), int16(0), int16(2), int16(1), int16(1))), "08P01"},
		{"Bind with a format that is not there", join(parse, message('B', "", "", int16(0), int16(0), int16(1), int16(7))), sqlstate.InvalidParameter},
		{"Bind without an end", join(parse, message('B', []byte("abc"))), "08P01"},
		{"Execute behind a Close of its statement", join(parse, bind, message('C', byte('S'), ""), message('E', "", 0)), ""},
		{"Execute behind a Close of its portal", join(parse, bind, message('C', byte('P'), ""), message('E', "", 0)), sqlstate.NoCursor},
		{"Execute behind another Parse", join(parse, bind, message('P', "", "SELEC", int16(0)), message('E', "", 0)), sqlstate.Syntax},
		{"portals that keep more than there is to have", portals, sqlstate.OutOfMemory},
		{"COPY by the extended protocol", join(message('P', "", "COPY a FROM STDIN", int16(0)), bind, message('E', "", 0)), sqlstate.FeatureNotSupported},
		{"a transaction that fails before its Sync", join(message('P', "", "DELETE FROM a", int16(0)), bind, message('E', "", 0), message('E', "nowhere", 0)), sqlstate.NoCursor},
		{"rows of COPY without a COPY", join(message('d', []byte("1\t2\n")), message('c')), ""},
		{"a failure of COPY without a COPY", message('f', "why not"), ""},
		{"a failure of COPY without an end", message('f', []byte("why not")), "08P01"},
		{"a thousand times Flush and Sync", []byte(strings.Repeat(string(message('H'))+string(atEnd), 1000)), ""},
		{"rows of COPY with too few columns", join(copying, message('d', []byte("1\n")), message('c')), sqlstate.BadCopy},
		{"rows of COPY that are not UTF-8", join(copying, message('d', []byte("100\t\xff\t1\n")), message('c')), sqlstate.BadBytes},
		{"rows of COPY with a NUL", join(copying, message('d', []byte("100\ta\x00b\t1\n")), message('c')), sqlstate.BadBytes},
		{"rows of COPY that end with a backslash", join(copying, message('d', []byte("100\tx\t1\\")), message('c')), sqlstate.BadCopy},
		{"rows of COPY with a key that is there", join(copying, message('d', []byte("100\tx\t1\n1\tx\t1\n")), message('c')), sqlstate.UniqueViolation},
		{"COPY that the client gives up", join(copying, message('d', []byte("100\tx\t1\n")), message('f', "no more")), sqlstate.Canceled},
		{"a query within COPY", join(copying, message('d', []byte("100\tx\t1\n")), message('Q', "DELETE FROM a")), sqlstate.ProtocolViolation},
		{"COPY of more than 64 MiB", join(copying, message('d', make([]byte, 33<<20)), message('d', make([]byte, 33<<20))), sqlstate.LimitExceeded},
		{"COPY that hangs up", join(copying, message('d', []byte("100\tx\t1\n"))), "!"},
		{"a statement without end, and nobody who waits for it", message('Q', "SELECT count(*) FROM generate_series(1::bigint, 9223372036854775807)"), "!57014"},
		{"the same, with more behind it", join(message('Q', "SELECT count(*) FROM generate_series(1::bigint, 9223372036854775807)"), message('X')), "!57014"},
		{"a transaction that hangs up", join(message('Q', "BEGIN; DELETE FROM a"), []byte("Q")), "!"},
	}
	for _, size := range []int{0, 1, 2, 3} {
		list = append(list, badInput{"a query with a length of " + string(rune('0'+size)), sized('Q', size, "SELECT 1"), "!08P01"})
	}
	for _, kind := range []byte{0, '!', 'A', 'R', 'Z', 'q', 0x80, 0xff} {
		list = append(list, badInput{"a message of type " + string(rune(kind)), message(kind, "x"), "!08P01"})
	}
	return list
}

// badValue is a parameter in one of the formats: 0 is text, 1 binary.
type badValue struct {
	typ, name string
	format    int
	value     []byte
	want      string
}

func badValues() (list []badValue) {
	noise := map[string]string{"date": sqlstate.BadDatetime, "timestamp": sqlstate.BadDatetime, "timestamptz": sqlstate.BadDatetime, "time": sqlstate.BadDatetime, "interval": sqlstate.BadDatetime}
	for _, typ := range []string{"boolean", "smallint", "integer", "bigint", "real", "double precision", "numeric", "uuid", "date", "timestamp", "timestamptz", "time", "interval", "oid", "integer[]"} {
		list = append(
			list, badValue{typ, "no bytes", 1, nil, sqlstate.BadBinary}, badValue{typ, "3 bytes", 1, make([]byte, 3), sqlstate.BadBinary},
			badValue{typ, "17 bytes", 1, make([]byte, 17), sqlstate.BadBinary}, badValue{typ, "text of noise", 0, []byte("\x01?{"), cmp.Or(noise[typ], sqlstate.BadText)},
		)
	}
	array := func(parts ...any) []byte { return fill(nil, parts...) }
	return append(
		list, []badValue{
			{"numeric", "a weight of 32,767", 1, array(int16(1), int16(32767), int16(0), int16(0), int16(1)), ""}, /* the greatest */
			{"numeric", "a weight of -32,768", 1, array(int16(1), int16(-32768), int16(0), int16(0), int16(1)), sqlstate.OutOfRange},
			{"numeric", "a scale of 65,535", 1, array(int16(1), int16(0), int16(0), int16(-1), int16(1)), sqlstate.BadBinary},
			{"numeric", "another sign", 1, array(int16(1), int16(0), int16(0x1234), int16(0), int16(1)), sqlstate.BadBinary},
			{"numeric", "a digit of 65,535", 1, array(int16(1), int16(0), int16(0), int16(0), int16(-1)), sqlstate.BadBinary},
			{"numeric", "65,535 digits that are not there", 1, array(int16(-1), int16(0), int16(0), int16(0), int16(1)), sqlstate.BadBinary},
			{"numeric", "NaN", 1, array(int16(0), int16(0), int16(-0x4000), int16(0)), ""},
			{"real", "NaN", 1, []byte{0x7f, 0xc0, 0, 0}, ""},
			{"date", "the last of all days", 1, []byte{0x7f, 0xff, 0xff, 0xfe}, sqlstate.DatetimeOverflow},
			{"date", "the first of all days", 1, []byte{0x80, 0, 0, 1}, sqlstate.DatetimeOverflow},
			{"timestamptz", "the end of time", 1, []byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe}, sqlstate.DatetimeOverflow},
			{"time", "a day of 300,000 years", 1, []byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, sqlstate.DatetimeOverflow},
			{"text", "bytes that are not UTF-8", 1, []byte("a\xffb"), sqlstate.BadBytes},
			{"text", "a NUL", 0, []byte("a\x00b"), sqlstate.BadBytes},
			{"text", "half of a pair of UTF-16", 0, []byte("a\xed\xa0\x80b"), sqlstate.BadBytes},
			{"jsonb", "another version", 1, []byte("\x02{}"), sqlstate.BadBinary},
			{"jsonb", "nothing", 1, nil, sqlstate.BadBinary},
			{"jsonb", "two documents", 1, []byte("\x01{}{}"), sqlstate.BadText},
			{"jsonb", "a bracket too many", 0, []byte("[]]"), sqlstate.BadText},
			{"jsonb", "brackets 100,000 deep", 0, []byte(strings.Repeat("[", 100_000) + strings.Repeat("]", 100_000)), sqlstate.BadText},
			{"json", "bytes that are not UTF-8", 1, []byte("\"\xff\""), sqlstate.BadText},
			{"integer[]", "2^31 elements", 1, array(1, 0, 23, math.MaxInt32, 1), sqlstate.BadBinary},
			{"integer[]", "-1 elements", 1, array(1, 0, 23, -1, 1), sqlstate.BadBinary},
			{"integer[]", "1,000 dimensions", 1, array(1000, 0, 23, 1, 1), sqlstate.BadBinary},
			{"integer[]", "an element of 2 GiB", 1, array(1, 0, 23, 1, 1, math.MaxInt32), sqlstate.BadBinary},
			{"integer[]", "an element of 3 bytes", 1, array(1, 0, 23, 1, 1, 3, []byte{1, 2, 3}), sqlstate.BadBinary},
			{"integer[]", "elements of another type", 1, array(1, 0, 25, 1, 1, 4, []byte("1234")), sqlstate.DatatypeMismatch},
			{"integer[]", "more behind its end", 1, array(1, 0, 23, 1, 1, 4, 7, 7), sqlstate.BadBinary},
			{"text[]", "braces 100,000 deep", 0, []byte(strings.Repeat("{", 100_000) + strings.Repeat("}", 100_000)), sqlstate.LimitExceeded},
			{"text[]", "a quote without an end", 0, []byte(`{"a}`), sqlstate.BadText},
			{"integer[]", "a megabyte of blanks before many elements", 0, []byte("{" + strings.Repeat(" ", 1<<20) + strings.Repeat("1,", 100_000) + "}"), sqlstate.BadText},
			{"varchar(3)", "4 letters", 0, []byte("abcd"), ""}, // a cast cuts them off
			{"bytea", "half a byte", 0, []byte(`\x123`), sqlstate.InvalidParameter},
			{"numeric", "a million digits", 0, []byte(strings.Repeat("9", 1_000_000)), sqlstate.OutOfRange},
			{"integer", "2^31", 0, []byte("2147483648"), sqlstate.OutOfRange},
			{"interval", "a great many years", 0, []byte("99999999999999999999 years"), "22015"},
		}...,
	)
}
