package server

import (
	"context"
	"net/http"
	"sync"

	"graven/internal/copy/backup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/wire/maintenance"
)

// postBackup streams what the client's backup lacks. It never has the signing keys or the keyring.
func (s *Server) postBackup(w http.ResponseWriter, r *http.Request) {
	request, err := s.admitBackup(r)
	if err != nil {
		fail(w, err)
		return
	}
	defer request.leave()
	body := request.body.meter(w, reads.Event{How: "Backup", Range: true, Query: request.held.String()})
	body.setItems(1)
	s.streamEvents(body, r, "application/octet-stream", func(ctx context.Context, e *progress) (maintenance.Event, error) {
		defer request.leave() // before the last event, after which the client may ask for its next vault
		size := request.vault.View().Size()
		err := body.finish(backup.Send(ctx, request.vault, request.held, e))
		if err == nil {
			s.assessor.secureKeys(ctx, request.vault, request.held.ReadsAll())
			_ = recovery.NoteBackup(request.vault, recovery.Sent, size) // on a full disk, the status shows an earlier backup
		}
		return maintenance.Event{}, err
	})
	if err := body.refusal(); err != nil {
		fail(w, err)
	}
}

// backupRequest is a backup that may begin.
type backupRequest struct {
	body  *body
	vault *vault.Vault
	held  *backup.Held
	leave func() // may be called again
}

// admitBackup admits the backup as a read of the whole vault.
func (s *Server) admitBackup(r *http.Request) (*backupRequest, error) {
	d, err := s.desk(asRead(r.Context()), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	d.Public = false // public logs have no values
	v, err := d.vault(readLog, nil)
	if err != nil {
		return nil, err
	}
	text, err := readJSON(r, backup.MaxManifest)
	if err != nil {
		return nil, err
	}
	held, err := backup.ParseHeld(text)
	if err != nil {
		return nil, err
	}
	leave, err := s.backups.enter(d.who, "backups")
	if err != nil {
		return nil, err
	}
	return &backupRequest{d.body, v, held, sync.OnceFunc(leave)}, nil
}
