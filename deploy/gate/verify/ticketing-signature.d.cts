// Generated from the comments of ticketing-signature.cjs.
export = verify;
/**
 * Middleware for Express and other servers of node:http. It sets Ticketing-Entry to "open" unless the gate has signed it.
 *
 * @param {import('node:http').IncomingMessage & {originalUrl?: string}} request
 * @param {import('node:http').ServerResponse} response
 * @param {() => void} next
 */
declare function verify(request: import("node:http").IncomingMessage & {
    originalUrl?: string;
}, response: import("node:http").ServerResponse, next: () => void): void;
declare namespace verify {
    export { entry };
}
/**
 * Returns the Ticketing-Entry of a request of the Fetch API, as in Next.js, or "open" unless the gate has signed it.
 * It returns "off" if the header is missing and the key allows that. The request's own header stays unverified.
 *
 * @param {{headers: {get(name: string): string | null}, method?: string, url?: string}} request
 * @param {{set(name: string, value: string): unknown}} [responseHeaders] receives the verdict that the site check asks for
 * @returns {string}
 */
declare function entry(request: {
    headers: {
        get(name: string): string | null;
    };
    method?: string;
    url?: string;
}, responseHeaders?: {
    set(name: string, value: string): unknown;
}): string;
