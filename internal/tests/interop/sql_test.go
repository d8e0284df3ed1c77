package interop

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database/postgres"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/lib/pq"
	"github.com/pressly/goose/v3"
	gormpostgres "gorm.io/driver/postgres"
	"gorm.io/gorm"

	"graven/internal/testkit/proctest"
)

// database opens the vault as lib/pq does.
func database(t *testing.T) *sql.DB {
	t.Helper()
	db, err := sql.Open("postgres", shared.database)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// TestPQ has lib/pq write and read a row of many types, and copy rows in.
func TestPQ(t *testing.T) {
	db := database(t)
	if _, err := db.Exec(`CREATE TABLE parts (id serial PRIMARY KEY, name text, tags text[], at timestamptz, raw bytea, ok boolean, price numeric)`); err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 5, 4, 3, 2, 1, 123456000, time.UTC)
	var id int
	if err := db.QueryRow(`INSERT INTO parts (name, tags, at, raw, ok, price) VALUES ($1, $2, $3, $4, $5, $6) RETURNING id`,
		"bolt", pq.Array([]string{"m8", "steel, hard"}), at, []byte{0, 255}, true, "1.50").Scan(&id); err != nil {
		t.Fatal(err)
	}
	var (
		name, price string
		tags        []string
		when        time.Time
		raw         []byte
		ok          bool
	)
	if err := db.QueryRow(`SELECT name, tags, at, raw, ok, price FROM parts WHERE id = $1`, id).Scan(&name, pq.Array(&tags), &when, &raw, &ok, &price); err != nil {
		t.Fatal(err)
	}
	if name != "bolt" || !slices.Equal(tags, []string{"m8", "steel, hard"}) || !when.Equal(at) || string(raw) != "\x00\xff" || !ok || price != "1.50" {
		t.Errorf("read %q %q %v %x %v %s", name, tags, when, raw, ok, price)
	}

	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	in, err := tx.Prepare(pq.CopyIn("parts", "name", "price"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		if _, err := in.Exec("nut", i); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := in.Exec(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(in.Close(), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	var n, sum int
	if err := db.QueryRow(`SELECT count(*), sum(price)::int FROM parts WHERE name = 'nut'`).Scan(&n, &sum); err != nil || n != 100 || sum != 4950 {
		t.Errorf("%d rows were copied, with the sum %d: %v", n, sum, err)
	}
	_, err = db.Exec(`INSERT INTO parts (id) VALUES ($1)`, id)
	if e := (*pq.Error)(nil); !errors.As(err, &e) || e.Code.Name() != "unique_violation" {
		t.Errorf("a second row with the same key: %v", err)
	}
}

// An Owner has pets. GORM makes tables of these types.
type Owner struct {
	gorm.Model
	Name  string `gorm:"uniqueIndex;size:100;not null"`
	Email *string
	Pets  []Pet
}

// Pet has columns of other types.
type Pet struct {
	ID      uint
	OwnerID uint `gorm:"index"`
	Name    string
	Weight  float64
	Born    time.Time
	Chip    []byte
	Active  bool   `gorm:"default:true"`
	Price   string `gorm:"type:numeric(10,2)"`
}

// TestGORM lets GORM make tables and find that they are as it wants them, and uses them.
func TestGORM(t *testing.T) {
	db, err := gorm.Open(gormpostgres.Open(shared.database), &gorm.Config{})
	if err != nil {
		t.Fatal(err)
	}
	do := func(tx *gorm.DB) {
		t.Helper()
		if tx.Error != nil {
			t.Fatal(tx.Error)
		}
	}
	for range 2 { // the second time it reads what there is
		if err := db.AutoMigrate(&Owner{}, &Pet{}); err != nil {
			t.Fatal(err)
		}
	}
	do(db.Create(&Owner{Name: "Ada", Pets: []Pet{{Name: "Rex", Weight: 3.5, Born: time.Now(), Price: "3.20"}, {Name: "Tom", Price: "1"}}}))
	var ada Owner
	do(db.Preload("Pets").Where("name ILIKE ?", "aD%").First(&ada))
	if len(ada.Pets) != 2 || ada.Pets[0].Price != "3.20" || !ada.Pets[1].Active {
		t.Errorf("%+v", ada)
	}
	if err := db.Model(&ada).Association("Pets").Append(&Pet{Name: "Kit", Price: "0"}); err != nil {
		t.Fatal(err)
	}
	do(db.Model(&Pet{}).Where("owner_id = ?", ada.ID).Updates(map[string]any{"weight": gorm.Expr("weight + ?", 1)}))
	var sums []struct {
		Name  string
		Total float64
	}
	do(db.Model(&Owner{}).Select("owners.name, sum(pets.weight) AS total").Joins("JOIN pets ON pets.owner_id = owners.id").Group("owners.name").Scan(&sums))
	if len(sums) != 1 || sums[0].Total != 6.5 {
		t.Errorf("%+v", sums)
	}
	do(db.Delete(&ada))
	if err := db.First(&Owner{}, ada.ID).Error; !errors.Is(err, gorm.ErrRecordNotFound) {
		t.Errorf("a deleted owner: %v", err)
	}
	indexes, err := db.Migrator().GetIndexes(&Owner{})
	if err != nil || len(indexes) != 2 {
		t.Errorf("%v %v", indexes, err)
	}
}

// TestGoose moves a database up and down with goose.
func TestGoose(t *testing.T) {
	db := database(t)
	p, err := goose.NewProvider(goose.DialectPostgres, db, fstest.MapFS{
		"00001_ships.sql": {Data: []byte("-- +goose Up\nCREATE TABLE ships (id int PRIMARY KEY);\nINSERT INTO ships VALUES (1);\n-- +goose Down\nDROP TABLE ships;\n")},
		"00002_names.sql": {Data: []byte("-- +goose Up\nALTER TABLE ships ADD COLUMN name text NOT NULL DEFAULT 'x';\n-- +goose Down\nALTER TABLE ships DROP COLUMN name;\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if done, err := p.Up(t.Context()); err != nil || len(done) != 2 {
		t.Fatal(done, err)
	}
	var name string
	if err := db.QueryRow("SELECT name FROM ships").Scan(&name); err != nil || name != "x" {
		t.Errorf("%q %v", name, err)
	}
	if _, err := p.Down(t.Context()); err != nil {
		t.Fatal(err)
	}
	if v, err := p.GetDBVersion(t.Context()); err != nil || v != 1 {
		t.Errorf("version %d, wanted 1: %v", v, err)
	}
}

// TestMigrate does so with golang-migrate, which takes an advisory lock.
func TestMigrate(t *testing.T) {
	files, err := iofs.New(fstest.MapFS{
		"1_docks.up.sql":   {Data: []byte("CREATE TABLE docks (id int PRIMARY KEY, place text); CREATE INDEX ON docks (place);")},
		"1_docks.down.sql": {Data: []byte("DROP TABLE docks")},
		"2_depth.up.sql":   {Data: []byte("ALTER TABLE docks ADD COLUMN depth int")},
		"2_depth.down.sql": {Data: []byte("ALTER TABLE docks DROP COLUMN depth")},
	}, ".")
	if err != nil {
		t.Fatal(err)
	}
	driver, err := postgres.WithInstance(database(t), &postgres.Config{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := migrate.NewWithInstance("iofs", files, "main", driver)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.Up(), m.Steps(-1)); err != nil {
		t.Fatal(err)
	}
	if v, dirty, err := m.Version(); v != 1 || dirty || err != nil {
		t.Errorf("version %d, dirty %v: %v", v, dirty, err)
	}
}

// TestSQLAlchemy runs a Python program.
func TestSQLAlchemy(t *testing.T) {
	const python = "/usr/bin/python3" // the system's, for which its packages are
	if err := exec.Command(python, "-c", "import sqlalchemy, psycopg2").Run(); err != nil {
		t.Skip("SQLAlchemy and psycopg2 are not installed")
	}
	out, err := exec.CommandContext(t.Context(), python, "testdata/shop.py", strings.Replace(shared.database, "postgres:", "postgresql:", 1)).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestJDBC runs a Java program.
func TestJDBC(t *testing.T) {
	const driver = "/usr/share/java/postgresql.jar"
	_, err1 := exec.LookPath("javac")
	if _, err2 := os.Stat(driver); err1 != nil || err2 != nil {
		t.Skip("Java or its driver is not installed")
	}
	db := parseURL(t, shared.database)
	address := db.Host + "/" + url.PathEscape(db.Path[1:]) + "?" + db.RawQuery // the driver refuses a slash in the name
	out, err := exec.CommandContext(t.Context(), "java", "-cp", driver, "testdata/Metadata.java", "jdbc:postgresql://"+address, shared.token).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestCancel cancels a statement that waits for a lock. Behind a balancer, the request reaches another node.
func TestCancel(t *testing.T) {
	holder, waiter := sure(database(t).Conn(t.Context())), sure(database(t).Conn(t.Context()))
	defer holder.Close()
	defer waiter.Close()
	sure(holder.ExecContext(t.Context(), "SELECT pg_advisory_lock(57)"))
	sure(waiter.ExecContext(t.Context(), "SET lock_timeout = '2min'")) // it ends a statement whose cancellation was lost
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := waiter.ExecContext(ctx, "SELECT pg_advisory_lock(57)")
		ended <- err
	}()
	proctest.Eventually(t, func() error {
		return holder.QueryRowContext(t.Context(), "SELECT pid FROM pg_locks WHERE NOT granted AND objid = 57").Scan(new(int))
	})
	cancel()
	err := <-ended
	if e, is := errors.AsType[*pq.Error](err); !is || e.Code != "57014" {
		t.Errorf("the statement ended with %v, expected a cancellation", err)
	}
}

// TestDatabaseName looks a table up by the name of the connection's database, which for a tenant is TENANT/VAULT.
func TestDatabaseName(t *testing.T) {
	db, name := database(t), strings.TrimPrefix(parseURL(t, shared.database).Path, "/")
	sure(db.Exec("CREATE TABLE " + pq.QuoteIdentifier(name) + ".public.named (id int); INSERT INTO main.public.named VALUES (1)"))
	var shown string
	err := db.QueryRow("SELECT table_catalog FROM information_schema.tables WHERE table_catalog = $1 AND table_name = 'named'", name).Scan(&shown)
	if err != nil || shown != "main" {
		t.Errorf("the table is in the database %q: %v", shown, err)
	}
}
