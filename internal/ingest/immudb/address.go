package immudb

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"strings"
)

// Address says where a database is, and who logs in to it.
type Address struct {
	Host     string // with the port of the REST API
	Database string
	User     string // empty for a server without authentication
	Password string
	TLS      bool
}

// ParseAddress reads immudb://USER:PASSWORD@HOST:PORT/DATABASE, or the same with immudbs:// for TLS. Its errors quote
// nothing of the text, because any part of a malformed URL may be a part of the password.
func ParseAddress(text string) (Address, error) {
	malformed := errors.New("the source must be immudb://USER:PASSWORD@HOST:PORT/DATABASE, or immudbs:// for TLS; " +
		"percent-encode special characters in the password, and add no ? or # part")
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "immudb" && u.Scheme != "immudbs" || u.Hostname() == "" || strings.ContainsAny(text, "?#") {
		return Address{}, malformed
	}
	database := strings.Trim(u.Path, "/")
	if strings.ContainsAny(database, "@/") {
		return Address{}, malformed
	}
	password, _ := u.User.Password()
	return Address{
		Host: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "8080")), Database: cmp.Or(database, "defaultdb"),
		User: u.User.Username(), Password: password, TLS: u.Scheme == "immudbs",
	}, nil
}

// String returns the URL without the user and the password.
func (a Address) String() string { return a.url("immudb") + "/" + a.Database }

func (a Address) url(scheme string) string {
	if a.TLS {
		scheme += "s"
	}
	return scheme + "://" + a.Host
}
