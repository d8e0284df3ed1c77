CREATE EXTENSION pgcrypto;
CREATE EXTENSION "uuid-ossp";
CREATE SCHEMA books;
CREATE SCHEMA "Odd Name";
CREATE TYPE side AS ENUM ('debit', 'credit');
ALTER TYPE side ADD VALUE 'it''s void';
CREATE TYPE books.state AS ENUM ('open', 'closed');
CREATE DOMAIN cents AS bigint DEFAULT 1 NOT NULL CHECK (VALUE > 0);
CREATE DOMAIN books.code AS varchar(4) DEFAULT 'EUR' CONSTRAINT upper_case CHECK (VALUE ~ '^[A-Z]+$');
CREATE DOMAIN a_side AS side;
CREATE SEQUENCE books.numbers START 5 INCREMENT 3;
CREATE TABLE accounts (
  id serial PRIMARY KEY, key uuid DEFAULT uuid_generate_v4(), name varchar(40) NOT NULL DEFAULT 'it''s new', note text DEFAULT NULL, flag char(1) DEFAULT 'Y',
  small smallint DEFAULT -1, large bigint DEFAULT 5000000000, price numeric(8,2) DEFAULT 0.0, ratio float8 DEFAULT 1.5, quoted int DEFAULT '7', active boolean DEFAULT 't',
  opened date DEFAULT '2030-1-2', seen timestamptz DEFAULT now(), made timestamp(3) DEFAULT current_timestamp, due date DEFAULT current_date + 30,
  tags varchar(10)[] DEFAULT '{}', doc jsonb DEFAULT '{"b":1,"a":[]}', side side DEFAULT 'debit', sides side[], other uuid DEFAULT gen_random_uuid(),
  twice numeric GENERATED ALWAYS AS (price * 2) STORED,
  CONSTRAINT named_once UNIQUE (name, flag), CHECK (price >= 0 AND (large > small OR NOT active)), CHECK (name <> '' AND length(name) < 30)
) WITH (fillfactor = 70);
CREATE TABLE books.entries (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, account int NOT NULL REFERENCES accounts ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED,
  number bigint DEFAULT nextval('books.numbers'), amount cents, currency books.code, state books.state DEFAULT 'open', memo text CHECK (memo NOT LIKE '% ' AND memo IN ('a', 'b')),
  CONSTRAINT in_range CHECK (amount BETWEEN 1 AND 1000 OR state = 'closed')
);
CREATE TABLE "Odd Name"."Mixed Case" ("Key" int PRIMARY KEY, "order" bigint REFERENCES books.entries, "user" serial);
CREATE TABLE books.accounts (id int, wait interval day to second(2), stay interval DEFAULT '1 day', ip inet DEFAULT '::1');
CREATE UNIQUE INDEX by_name ON accounts (lower(name)) WHERE active AND note IS NULL;
CREATE INDEX by_pattern ON accounts (name varchar_pattern_ops, note text_ops, seen DESC, made NULLS FIRST, due DESC NULLS LAST) INCLUDE (price);
CREATE INDEX by_sum ON accounts ((small + large), (doc ->> 'a'), coalesce(note, ''), id) WITH (fillfactor = 80);
CREATE INDEX by_doc ON accounts USING gin (doc jsonb_path_ops);
CREATE INDEX by_tags ON accounts USING gin (tags);
CREATE INDEX by_seen ON accounts USING brin (seen);
CREATE INDEX ON books.entries (account, state) WHERE state <> 'closed';
CREATE EXTENSION pg_trgm;
CREATE INDEX by_words ON books.entries USING gin (memo gin_trgm_ops);
COMMENT ON SCHEMA books IS 'The books';
COMMENT ON TABLE accounts IS 'Who''s who';
COMMENT ON COLUMN books.entries.memo IS 'Free text';
COMMENT ON INDEX by_name IS 'One of each name';
COMMENT ON CONSTRAINT in_range ON books.entries IS 'A limit';
COMMENT ON CONSTRAINT named_once ON accounts IS 'A key';
COMMENT ON TYPE side IS 'Left or right';
COMMENT ON DOMAIN cents IS 'Money';
COMMENT ON SEQUENCE books.numbers IS 'Receipts';
INSERT INTO accounts (key, other, seen, made, due, sides) VALUES (NULL, NULL, '2026-01-01', NULL, NULL, '{credit}');
INSERT INTO books.entries (account, memo) VALUES (1, 'a');
