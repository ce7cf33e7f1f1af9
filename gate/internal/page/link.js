// The code in a link to the form.

/** Marks the form's address if its fragment is that of a link to the shop, and no code. */
export const shopFragmentMark = "&shop-fragment";

/** @returns {boolean} */
export const hasShopFragment = () => location.pathname !== "/.gate/code" || location.search.endsWith(shopFragmentMark);

/** Moves the code from the address to the form, before a custom page's scripts can read it. */
function takeCode() {
  if (hasShopFragment() || !location.hash) return;
  let code = location.hash.slice(1);
  history.replaceState(null, "", location.pathname + location.search);
  try {
    code = decodeURIComponent(code);
  } catch {
    // It has a percent sign of its own.
  }
  const fill = () => /** @type {HTMLInputElement} */ (document.getElementById("code")).value = code;
  if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", fill);
  else fill();
}

takeCode();
addEventListener("hashchange", takeCode);
