// Generated from the comments of fence.mjs.
/**
 * The parts of pg's client that the fence uses.
 * @typedef {object} Client
 * @property {(text: string, values?: unknown[]) => Promise<{rowCount: number | null}>} query
 * @property {(event: "error", listener: () => void) => unknown} on
 * @property {(event: "error", listener: () => void) => unknown} off
 * @property {(destroy?: boolean) => void} release
 */
/**
 * The parts of a holder that the fence uses.
 * @typedef {object} Holder
 * @property {readonly string[]} keys
 * @property {bigint} token
 * @property {() => number} remaining
 * @property {(committed: boolean) => void} [markFenced]
 */
/**
 * The second form is that of pg's callback. Without it, TypeScript would not infer the client's type from a pg.Pool.
 * @template C
 * @typedef {{connect(): Promise<C>; connect(callback: never): void}} Pool
 */
/**
 * Begins a transaction, fences it, calls `work` and commits. It rolls back after any error.
 *
 * The client that `work` receives stays in that transaction: a transaction that a library begins on it becomes a savepoint, its
 * `release` does nothing, and it rejects queries once `work` has ended. `lent` is a pool that has only this client.
 * While `work` runs, `pool` rejects its queries and any further `transact` with the code "outside_fence".
 *
 * `holder` may be an array, such as the carts of a group. The keys of all of them are locked in one order, and each must pass.
 * @template {Client} C @template T @template {object} [P=object]
 * @param {Pool<C> & P} pool
 * @param {Holder | readonly Holder[]} holder
 * @param {(client: C, lent: P) => Promise<T>} work
 * @returns {Promise<T>}
 */
export function transact<C extends Client, T, P extends object = object>(pool: Pool<C> & P, holder: Holder | readonly Holder[], work: (client: C, lent: P) => Promise<T>): Promise<T>;
/**
 * Does what `transact` does, in a transaction of TypeORM. While `work` runs, `dataSource` and its repositories reject its queries.
 * @template M @template T
 * @param {{driver: object, createQueryRunner(): {manager: M}}} dataSource an initialized DataSource of the type "postgres"
 * @param {Holder | readonly Holder[]} holder
 * @param {(manager: M) => Promise<T>} work
 * @returns {Promise<T>}
 */
export function transactTypeOrm<M, T>(dataSource: {
    driver: object;
    createQueryRunner(): {
        manager: M;
    };
}, holder: Holder | readonly Holder[], work: (manager: M) => Promise<T>): Promise<T>;
/**
 * Does what `transact` does, with postgres.js. While `work` runs, `sql` rejects its queries.
 * The second form of `begin` lets TypeScript infer the type of `tx`.
 * @template S @template T
 * @param {{begin(work: (tx: S) => any): unknown; begin(options: never, work: never): unknown}} sql
 * @param {Holder | readonly Holder[]} holder
 * @param {(tx: S) => Promise<T>} work
 * @returns {Promise<T>}
 */
export function transactSql<S, T>(sql: {
    begin(work: (tx: S) => any): unknown;
    begin(options: never, work: never): unknown;
}, holder: Holder | readonly Holder[], work: (tx: S) => Promise<T>): Promise<T>;
export { FenceError };
/**
 * The parts of pg's client that the fence uses.
 */
export type Client = {
    query: (text: string, values?: unknown[]) => Promise<{
        rowCount: number | null;
    }>;
    on: (event: "error", listener: () => void) => unknown;
    off: (event: "error", listener: () => void) => unknown;
    release: (destroy?: boolean) => void;
};
/**
 * The parts of a holder that the fence uses.
 */
export type Holder = {
    keys: readonly string[];
    token: bigint;
    remaining: () => number;
    markFenced?: ((committed: boolean) => void) | undefined;
};
/**
 * The second form is that of pg's callback. Without it, TypeScript would not infer the client's type from a pg.Pool.
 */
export type Pool<C> = {
    connect(): Promise<C>;
    connect(callback: never): void;
};
import { FenceError } from "./lib/errors.mjs";
