// Installs the script once for each gate, and publishes its calls.
import {watchActivity} from "./activity.js";
import {admission, prepareAdmission} from "./admission.js";
import {interceptFetch} from "./fetch.js";
import {gate, nativeFetch} from "./gate.js";
import {interceptNavigation, navigate} from "./handover.js";
import {watchDeparture} from "./order.js";
import {interceptXMLHttpRequest} from "./xhr.js";

const installed = Symbol.for("ticketing gate " + gate);
if (!(installed in window)) {
  Object.assign(window, {[installed]: true, ticketingGate: Object.freeze({admission, navigate, fetch: nativeFetch})});
  watchActivity();
  prepareAdmission();
  watchDeparture();
  interceptFetch();
  interceptXMLHttpRequest();
  interceptNavigation();
}
