package backup

import (
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

const ManifestHead = manifestHead

const Unfinished = unfinished

const MaxBackupFiles = maxBackupFiles

const MaxManifestLine = maxManifestLine

func (m *Manifest) Vault() *record.VaultID { return &m.vault }

func (m *Manifest) Name() *string { return &m.name }

func (m *Manifest) Head() *proof.Checkpoint { return &m.head }

type BackedUp = backedUp

func (m *Manifest) List(files []backedUp) { m.list(files) }

func (m *Manifest) Equal(other *Manifest) bool { return m.equal(other) }

var ReadManifest = readManifest

var MadeAgain = madeAgain

var KeepsOf = keepsOf
