package lifetest

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"graven/internal/sql"
)

// sql returns the first column of a statement's rows.
func (s *session) sql(statement string) []string {
	s.t.Helper()
	column, err := s.query(statement)
	if err != nil {
		s.t.Fatalf("%s: %v", statement, err)
	}
	return column
}

func (s *session) query(statement string) (column []string, err error) {
	add := func(row []any) error {
		column = append(column, fmt.Sprint(row[0]))
		return nil
	}
	if s.opened == nil {
		err = s.queryServer(statement, add)
	} else {
		err = s.queryStore(statement, add)
	}
	return column, err
}

func (s *session) queryServer(statement string, add func([]any) error) error {
	body, err := json.Marshal(map[string]string{"sql": statement})
	s.must(err)
	answer := s.http(http.MethodPost, "/sql/main", string(body), "Content-Type", "application/json")
	if answer.status != http.StatusOK {
		return errors.New(answer.String())
	}
	for _, row := range decode[struct{ Rows [][]any }](s.life, answer.body)[0].Rows {
		s.must(add(row))
	}
	return nil
}

func (s *session) queryStore(statement string, add func([]any) error) error {
	if s.database == nil {
		v, err := s.opened.Vault(s.ctx, "main")
		s.must(err)
		db, err := sql.Open(sql.Vault{Vault: v}, sql.Options{Now: s.now, Rand: rand.Reader})
		s.must(err)
		s.database, err = db.Session("clerk")
		s.must(err)
	}
	parsed, err := sql.Parse(statement)
	s.must(err)
	p, err := s.database.Prepare(parsed[0], nil)
	s.must(err)
	_, err = p.Run(s.ctx, nil, add)
	return errors.Join(err, p.Close())
}
