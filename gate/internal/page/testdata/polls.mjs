// Checks when the waiting page polls. Its script comes on standard input.
import assert from "node:assert/strict";
import {readFileSync} from "node:fs";
import {test} from "node:test";
import {setImmediate as settle} from "node:timers/promises";
import {runInNewContext} from "node:vm";

const script = readFileSync(0, "utf8");
const waiting = {state: "waiting", id: "a", ahead: 9, poll_after_seconds: 10};
const text = {waiting: "waiting", outage: "outage", admitted: "admitted", code: "code"};

/** @typedef {{url: string, signal: AbortSignal, answer: (place: object) => Promise<void>, fail: () => Promise<void>}} Poll */

/** @param {import("node:test").TestContext} t */
function openPage(t) {
  t.mock.timers.enable({apis: ["setTimeout", "setInterval", "Date"]});
  const elements = new Map();
  /** @param {string} id */
  function element(id) {
    if (!elements.has(id)) elements.set(id, {textContent: "", dataset: {}, addEventListener() {}, setAttribute() {}, remove() {}});
    return elements.get(id);
  }
  element("place").textContent = JSON.stringify(waiting);
  element("ticketing-page").textContent = JSON.stringify({text, language: "en"});

  const page = {
    /** @type {Poll[]} */
    polls: [],
    reloads: 0,
    document: Object.assign(new EventTarget(), {getElementById: element}),
    /** @param {string} id */
    shown: id => element(id).textContent,
    /** @param {number} seconds */
    async pass(seconds) {
      t.mock.timers.tick(1000 * seconds);
      await settle();
    },
  };
  /** @type {(url: string, options: {signal: AbortSignal}) => Promise<{json: () => Promise<object>}>} */
  const fetch = (url, {signal}) => new Promise((resolve, reject) => {
    signal.addEventListener("abort", reject);
    page.polls.push({
      url,
      signal,
      answer(place) {
        resolve({json: async () => place});
        return settle();
      },
      fail() {
        reject(new TypeError("no network"));
        return settle();
      },
    });
  });
  const location = {origin: "https://shop.example", reload: () => page.reloads++};
  runInNewContext(script, {
    document: page.document, location, fetch, navigator: {onLine: true}, window: null, top: null, addEventListener() {},
    AbortController, Date, setTimeout, clearTimeout, setInterval,
  });
  return page;
}

test("it polls within the hint, and shows the new position", async t => {
  const page = openPage(t);
  await page.pass(6);
  assert.equal(page.polls.length, 0);
  await page.pass(4);
  await page.polls[0].answer({...waiting, ahead: 4});
  assert.equal(page.shown("position"), "5");
  await page.pass(10);
  assert.equal(page.polls.length, 2);
});

test("a poll that a newer one has replaced has no effect", async t => {
  const page = openPage(t);
  await page.pass(10);
  page.document.dispatchEvent(new Event("visibilitychange"));
  await settle();
  await page.pass(30);
  assert.deepEqual(page.polls.map(poll => poll.signal.aborted), [true, false]);
  assert.equal(page.shown("heading"), "waiting");
});

test("only a failed retry is an outage", async t => {
  const page = openPage(t);
  await page.pass(10);
  await page.polls[0].fail();
  assert.equal(page.shown("heading"), "waiting");
  await page.pass(5);
  await page.polls[1].fail();
  assert.equal(page.shown("heading"), "outage");
});

test("near the front it polls without a pause, and enters at its turn", async t => {
  const page = openPage(t);
  await page.pass(10);
  await page.polls[0].answer({...waiting, long: true});
  assert.equal(page.polls[1].url, "https://shop.example/.gate/poll?wait");
  await page.polls[1].answer({state: "admitted"});
  await page.pass(60);
  assert.deepEqual([page.reloads, page.polls.length], [1, 2]);
});
