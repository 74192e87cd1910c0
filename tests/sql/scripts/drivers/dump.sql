CREATE SCHEMA app;
CREATE TYPE size AS ENUM ('small', 'large');
CREATE SEQUENCE tickets START 100 INCREMENT 10;
CREATE TABLE shelf (
  id serial PRIMARY KEY, label varchar(40) NOT NULL UNIQUE CHECK (label NOT IN ('a', 'b')), ticket int DEFAULT nextval('tickets'),
  size size DEFAULT 'small' CHECK (size <> 'large' OR ticket > 0), made timestamptz DEFAULT now(), shape vector(2));
CREATE TABLE app.book (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, shelf int REFERENCES shelf ON DELETE CASCADE INITIALLY DEFERRED,
  price numeric(8, 2) CHECK (price BETWEEN 0 AND 99.5), facts jsonb DEFAULT '{}', tags text[]);
CREATE INDEX by_price ON app.book (price DESC) WHERE shelf IS NOT NULL;
CREATE UNIQUE INDEX ON shelf (lower(label));
CREATE VIEW app.prices AS SELECT label, price FROM shelf JOIN app.book ON shelf.id = book.shelf WHERE size = 'small'::size;
COMMENT ON TABLE shelf IS 'It''s made of wood';
COMMENT ON INDEX app.by_price IS 'For offers';
INSERT INTO shelf (label, shape) VALUES ('Poems', '[1, 2]');
INSERT INTO app.book (shelf, price, facts, tags) VALUES (1, 2.5, '{"tab": "\t"}', '{x,"y z"}');
CREATE FUNCTION app.with_tax(price numeric, rate numeric DEFAULT 0.25) RETURNS numeric LANGUAGE sql IMMUTABLE STRICT AS 'SELECT price * (1 + rate)';
CREATE FUNCTION trim_label() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = public AS $$
BEGIN
  NEW.label := trim(NEW.label);
  RETURN NEW;
END $$;
CREATE TRIGGER trim_label BEFORE INSERT OR UPDATE OF label ON shelf FOR EACH ROW WHEN (NEW.label <> '') EXECUTE FUNCTION trim_label();
CREATE TABLE offer (id int PRIMARY KEY, net numeric(8, 2), gross numeric(8, 2) GENERATED ALWAYS AS (app.with_tax(net)) STORED);
COMMENT ON FUNCTION trim_label() IS 'No blanks';
INSERT INTO offer VALUES (1, 8);
CREATE FUNCTION offers() RETURNS SETOF offer LANGUAGE sql STABLE AS 'SELECT * FROM public.offer';
CREATE TABLE "odd: name" (
  k int UNIQUE NULLS NOT DISTINCT, form json DEFAULT '{"z":1,"a":2}', facts jsonb, ratio float8 DEFAULT 'NaN' CHECK (ratio <> '-Infinity'),
  until timestamp DEFAULT 'infinity', seen timestamp DEFAULT (now() AT TIME ZONE 'utc'), ms bigint DEFAULT extract(epoch FROM now()) * 1000,
  code text CHECK (md5(code) <> code));
CREATE INDEX ON "odd: name" USING gin (facts jsonb_path_ops);
CREATE UNIQUE INDEX by_member ON "odd: name" ((facts ->> 'id'));
CREATE INDEX by_hash ON "odd: name" (md5(code));
CREATE VIEW keys (key) AS SELECT k FROM "odd: name";
CREATE MATERIALIZED VIEW totals AS SELECT net, count(*) AS n FROM offer GROUP BY net;
CREATE TRIGGER after_all AFTER UPDATE OR DELETE ON offer FOR EACH STATEMENT EXECUTE FUNCTION trim_label('a', 'b''s');
ALTER TABLE offer DISABLE TRIGGER after_all;
CREATE FUNCTION split(whole text, OUT head text, OUT tail text) LANGUAGE sql IMMUTABLE PARALLEL SAFE AS 'SELECT left(whole, 1), substr(whole, 2)';
INSERT INTO "odd: name" (k, facts, seen, ms) VALUES (1, '{"id": 1234567890123456789}', NULL, NULL);
CREATE TABLE post (id int PRIMARY KEY, body text, language regconfig DEFAULT 'english', kept tsvector, saved tsquery,
  words tsvector GENERATED ALWAYS AS (setweight(to_tsvector(language, body), 'A')) STORED);
CREATE INDEX ON post USING gin (words);
CREATE INDEX by_text ON post USING gist (to_tsvector('english', coalesce(body, '') || ' post'));
CREATE TRIGGER keep BEFORE INSERT OR UPDATE ON post FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger_column(kept, language, body);
INSERT INTO post (id, body, saved) VALUES (1, 'The cat''s whiskers', 'cat & !dog:*');
