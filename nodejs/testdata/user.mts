// A strict TypeScript program. Each expected error shows that a type is not `any`.
import { createCart, findCart, hold, lookup, seatMap, TicketingError } from "@ticketing-go/ticketing";
import type { Cart, Holder, HoldOptions, SeatMap, Settings } from "@ticketing-go/ticketing";
import { FenceError } from "@ticketing-go/ticketing/fence";
import verify, { entry } from "@ticketing-go/ticketing/gate";
import { start } from "@ticketing-go/ticketing/testing";
import type { TestServer } from "@ticketing-go/ticketing/testing";
import { createServer } from "node:http";

const settings: Settings = { url: ["node1:5290", "node2:5290"], token: "secret", tls: "ca.pem" };
const options: HoldOptions = { ...settings, waitSeconds: 10, signal: AbortSignal.timeout(20_000) };
const token: bigint = await hold(["seat-12"], 30, async (holder) => holder.token, options);
const lost: boolean = await hold({ semaphore: "checkout" }, 30, (holder) => holder.lost.aborted);
await hold(["seat-12"] as const, 30, (holder: Holder) => holder.renew(60), { onWait: () => console.log(token, lost) });

try {
  const cart: Cart = await createCart("cart", ["seat-12", 13], 600, { ...settings, timeoutSeconds: 5 });
  await cart.change(["seat-13"], { signal: AbortSignal.timeout(5000) });
  const ended: string | undefined = await (await findCart("cart")).release({ timeoutSeconds: 1 });
  const state: "free" | "held" | "queued" = (await lookup([12], settings))[12];
  console.log(ended, state);
} catch (error) {
  if (error instanceof FenceError && error.code === "stale") console.log("again");
  if (!(error instanceof TicketingError)) throw error;
  const code: string = error.code;
  const taken: string[] | undefined = error.problem.keys;
  console.log(code, taken);
}

const rows = [["A1", "A2"], [12, 13]] as const;
const hall: SeatMap = seatMap(rows.flat(), settings);
const letters: string = await hall.states({ timeoutSeconds: 1 });
const best: Cart = await hall.pick(letters, 2, 600, { rows, sold: async () => new Set(["A1"]), timeoutSeconds: 5 });
await best.retire();
await createCart("cart", { pick: 2, from: rows }, 600);

const server: TestServer = await start({ semaphores: { checkout: 4 } });
await server.expire("cart");
createServer((request, response) => verify(request, response, () => response.end()));
const verified: string = entry(new Request(server.url), new Headers());

// @ts-expect-error The verifier needs the headers.
entry(verified);
// @ts-expect-error A token is not a number.
await hold(["seat-12"], 30, (holder): number => holder.token);
// @ts-expect-error There is no such option.
await hold(["seat-12"], 30, () => {}, { timeout: 10 });
// @ts-expect-error A pick needs the sold seats.
await hall.pick("cart", 2, 600, { rows });
// @ts-expect-error Keys are a list.
await hold("seat-12", 30, () => {});
