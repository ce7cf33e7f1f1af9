-- The tables of checkout.ts, for PostgreSQL.
CREATE TABLE ticketing_fence (name bytea PRIMARY KEY, token bigint NOT NULL);

-- A seat's ID is also its key, so it includes the event and has no spaces: gala-A12.
CREATE TABLE seats (id text PRIMARY KEY, cents integer NOT NULL);

CREATE TABLE orders (
  id text PRIMARY KEY,
  buyer text NOT NULL,
  active_for text UNIQUE, -- the buyer, until the order is settled or overdue
  visit text, -- the buyer's visit at the gate
  claim text UNIQUE, -- the visit, unless the order is canceled
  seats text[] NOT NULL,
  cents integer NOT NULL,
  state text NOT NULL DEFAULT 'pending',
  expires timestamptz NOT NULL,
  payment text NOT NULL DEFAULT '',
  payment_url text NOT NULL DEFAULT '',
  paying_until timestamptz NOT NULL DEFAULT '-infinity' -- until then, a request is starting the payment
);
CREATE INDEX ON orders (expires) WHERE state = 'pending';

-- The primary key refuses to sell a seat twice. A ticket is inserted before its order.
CREATE TABLE tickets (
  seat text PRIMARY KEY REFERENCES seats,
  order_id text NOT NULL REFERENCES orders DEFERRABLE INITIALLY DEFERRED
);
CREATE INDEX ON tickets (order_id);

-- Each paid order gets exactly one row. A job sends the tickets of each row, and then sets its column sent.
CREATE TABLE deliveries (order_id text PRIMARY KEY REFERENCES orders, sent boolean NOT NULL DEFAULT false);
