// Gives each database library the same shape, so that the tests run alike on all of them.
import { createRequire } from "node:module";
import { env } from "node:process";
import { transact, transactSql, transactTypeOrm } from "../../../../../nodejs/fence.mjs";

/** @import { Holder } from "../../../../../nodejs/fence.mjs" */

/**
 * @typedef {object} Session
 * @property {(seat: string, buyer: number) => Promise<unknown>} order inserts a row into sales
 * @property {(text: string) => Promise<any[]>} query
 * @property {(work: (nested: Session) => Promise<unknown>) => Promise<unknown>} transaction
 */

/**
 * @typedef {object} Library
 * @property {Session} usual the application's usual object, on the pool
 * @property {(holder: Holder | Holder[], work: (db: Session) => Promise<unknown>) => Promise<unknown>} fence
 * @property {() => Promise<unknown>} end
 */

const load = createRequire(import.meta.url); // unlike import, this searches NODE_PATH

/** @param {number} max @param {(client: any, lent: any) => Session} onClient @param {(pool: any) => Session} [onPool] @returns {Library} */
function onPg(max, onClient, onPool = (pool) => onClient(pool, pool)) {
  const pool = new (load("pg").Pool)({ connectionString: env.DATABASE_URL, max });
  return {
    usual: onPool(pool),
    fence: (holder, work) => transact(pool, holder, (client, lent) => work(onClient(client, lent))),
    end: () => pool.end(),
  };
}

/** @param {any} db @returns {Session} */
function drizzleSession(db) {
  const { integer, pgTable, text } = load("drizzle-orm/pg-core");
  const sales = pgTable("sales", { seat: text(), buyer: integer() });
  return {
    order: async (seat, buyer) => db.insert(sales).values({ seat, buyer }),
    query: async (statement) => (await db.execute(statement)).rows,
    transaction: (work) => db.transaction((/** @type {unknown} */ nested) => work(drizzleSession(nested))),
  };
}

/** @param {any} db @returns {Session} */
function kyselySession(db) {
  return {
    order: (seat, buyer) => db.insertInto("sales").values({ seat, buyer }).execute(),
    query: async (text) => (await load("kysely").sql.raw(text).execute(db)).rows,
    transaction: (work) => db.transaction().execute((/** @type {unknown} */ nested) => work(kyselySession(nested))),
  };
}

/** @param {any} db @param {any} client @returns {Session} */
function knexSession(db, client) {
  return {
    order: async (seat, buyer) => db("sales").insert({ seat, buyer }).connection(client),
    query: async (text) => (await db.raw(text).connection(client)).rows,
    transaction: (work) => db.transaction((/** @type {unknown} */ nested) => work(knexSession(nested, client)), { connection: client }),
  };
}

/** Knex cannot use the fence's pool, so this stands for the application's other queries. @param {any} pool @returns {Session} */
function poolSession(pool) {
  return {
    order: (seat, buyer) => pool.query("INSERT INTO sales VALUES ($1, $2)", [seat, buyer]),
    query: async (text) => (await pool.query(text)).rows,
    transaction: async () => (await pool.connect()).release(),
  };
}

/** @param {any} db @returns {Session} */
function prismaSession(db) {
  return {
    order: async (seat, buyer) => db.sale.create({ data: { seat, buyer } }),
    query: async (text) => db.$queryRawUnsafe(text),
    transaction: (work) => db.$transaction((/** @type {unknown} */ nested) => work(prismaSession(nested)), { maxWait: 600_000, timeout: 600_000 }),
  };
}

/** @param {any} manager @returns {Session} */
function typeOrmSession(manager) {
  return {
    order: (seat, buyer) => manager.getRepository("Sale").insert({ seat, buyer }),
    query: (text) => manager.query(text),
    transaction: (work) => manager.transaction((/** @type {unknown} */ nested) => work(typeOrmSession(nested))),
  };
}

/** @param {any} sql @returns {Session} */
function postgresSession(sql) {
  return {
    order: async (seat, buyer) => sql`INSERT INTO sales ${sql({ seat, buyer })}`,
    query: async (text) => sql.unsafe(text),
    transaction: async (work) => sql[sql.savepoint ? "savepoint" : "begin"]((/** @type {unknown} */ nested) => work(postgresSession(nested))),
  };
}

/** @param {string} name @param {number} max @returns {Library} */
function onPostgresJs(name, max) {
  const imported = load(name);
  const sql = (imported.default ?? imported)(env.DATABASE_URL, { max, onnotice() {} });
  return {
    usual: postgresSession(sql),
    fence: (holder, work) => transactSql(sql, holder, (tx) => work(postgresSession(tx))),
    end: () => sql.end({ timeout: 0 }),
  };
}

/** @type {Record<string, (connections: number) => Library | Promise<Library>>} */
export const libraries = {
  Drizzle: (max) => onPg(max, (client) => drizzleSession(load("drizzle-orm/node-postgres").drizzle(client))),
  Kysely(max) {
    const { Kysely, PostgresDialect } = load("kysely");
    return onPg(max, (_, pool) => kyselySession(new Kysely({ dialect: new PostgresDialect({ pool }) })));
  },
  Knex: (max) => onPg(max, (client) => knexSession(load("knex")({ client: "pg" }), client), poolSession),
  Prisma(max) {
    const { PrismaClient } = load(String(env.PRISMA_CLIENT));
    const { PrismaPg } = load("@prisma/adapter-pg");
    return onPg(max, (_, pool) => prismaSession(new PrismaClient({ adapter: new PrismaPg(pool) })));
  },
  async TypeORM(poolSize) {
    const { DataSource, EntitySchema } = load("typeorm");
    const sale = new EntitySchema({ name: "Sale", tableName: "sales", columns: { seat: { type: "text", primary: true }, buyer: { type: "int" } } });
    const source = await new DataSource({ type: "postgres", url: env.DATABASE_URL, poolSize, entities: [sale] }).initialize();
    return {
      usual: typeOrmSession(source.manager),
      fence: (holder, work) => transactTypeOrm(source, holder, (manager) => work(typeOrmSession(manager))),
      end: () => source.destroy(),
    };
  },
  "postgres.js-3": (max) => onPostgresJs("postgres", max),
  "postgres.js-4": (max) => onPostgresJs("postgres4", max),
};
