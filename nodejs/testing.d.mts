// Generated from the comments of testing.mjs.
/**
 * @typedef {object} TestServerOptions
 * @property {Record<string, number>} [semaphores] the capacity of each semaphore to create, by its name
 * @property {string} [program] the path of ticketingd; by default the variable TICKETINGD, or else the program on PATH
 */
/**
 * @typedef {object} TestServer
 * @property {string} url the address of the HTTP API, for the setting `url` or TICKETING_URL
 * @property {(id: string) => Promise<void>} expire ends a cart as if its lease had run out, in about a second, or fails with the code "not_found"
 * @property {() => Promise<void>} stop ends the server, and may be repeated
 */
/**
 * Starts a server in memory, on free ports of the loopback interface. It ends with this process at the latest.
 * @param {TestServerOptions} [options]
 * @returns {Promise<TestServer>}
 */
export function start({ semaphores, program }?: TestServerOptions): Promise<TestServer>;
export type TestServerOptions = {
    /**
     * the capacity of each semaphore to create, by its name
     */
    semaphores?: Record<string, number> | undefined;
    /**
     * the path of ticketingd; by default the variable TICKETINGD, or else the program on PATH
     */
    program?: string | undefined;
};
export type TestServer = {
    /**
     * the address of the HTTP API, for the setting `url` or TICKETING_URL
     */
    url: string;
    /**
     * ends a cart as if its lease had run out, in about a second, or fails with the code "not_found"
     */
    expire: (id: string) => Promise<void>;
    /**
     * ends the server, and may be repeated
     */
    stop: () => Promise<void>;
};
