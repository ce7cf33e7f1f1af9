// The code in a link to the form.

/** Marks the form's address if its fragment is that of a link to the shop, and no code. */
export const shopFragmentMark = "&shop-fragment";

/** @returns {boolean} */
export const hasShopFragment = () => location.pathname !== "/.gate/code" || location.search.endsWith(shopFragmentMark);

/** @type {(text: string) => string} */
function decodeCode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // it has a percent sign of its own
  }
}

/** @type {(code: string) => void} A link's code has no typing error. If it is unknown, its presale is over, and it leads to the queue. */
function fillIn(code) {
  const field = /** @type {HTMLInputElement} */ (document.getElementById("code"));
  const form = field.form;
  field.value = code;
  form?.addEventListener("submit", () => {
    if (field.value === code) form.action = form.action.replace("&typed", "");
  });
}

/** Moves the code from the address to the form, before a custom page's scripts can read it. The history's entry keeps it for a reload. */
function takeCode() {
  if (hasShopFragment()) return;
  if (location.hash) history.replaceState({code: decodeCode(location.hash.slice(1))}, "", location.pathname + location.search);
  const code = history.state?.code;
  if (!code) return;
  const fill = () => fillIn(code);
  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", fill);
  else fill();
}

takeCode();
addEventListener("hashchange", takeCode);
