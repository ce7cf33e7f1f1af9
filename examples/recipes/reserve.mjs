// Queues for two seats, renews the lease and releases them. Needs Node.js 26.
import { hold } from "../../nodejs/hold.mjs";

await hold(["seat-12", "seat-13"], 60, async (holder) => {
  await holder.renew(900);
  console.log(`held with token ${holder.token}`); // record the sale here, fenced by the token
}, { onWait: () => console.log("waiting") });
