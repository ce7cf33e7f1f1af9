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

/** Moves the code from the address to the form, before a custom page's scripts can read it. The history's entry keeps it for a reload. */
function takeCode() {
  if (hasShopFragment()) return;
  if (location.hash) history.replaceState({code: decodeCode(location.hash.slice(1))}, "", location.pathname + location.search);
  const code = history.state?.code;
  if (!code) return;
  const fill = () => /** @type {HTMLInputElement} */ (document.getElementById("code")).value = code;
  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", fill);
  else fill();
}

takeCode();
addEventListener("hashchange", takeCode);
