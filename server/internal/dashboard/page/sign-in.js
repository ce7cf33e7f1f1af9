// Exchanges the code of a sign-in link for the admin token, and opens the dashboard. With ?again, it asks to sign in instead.
// It imports nothing, because other files need the token.

/**
 * Answers the browser's prompt for the token, so that the page's files and its event stream can be read. fetch cannot do that.
 *
 * @type {(token: string) => Promise<unknown>}
 */
function answerPrompt(token) {
  return new Promise(resolve => {
    const request = new XMLHttpRequest()
    request.open('GET', './', true, 'admin', token)
    request.setRequestHeader('Accept', 'text/html') // only a page gets the prompt
    request.onloadend = resolve
    request.send()
  })
}

/** @type {(code: string) => Promise<void>} */
async function signIn(code) {
  const answer = await fetch('sign-in', {method: 'POST', body: code})
  if (!answer.ok) return // the browser still has the token from the link's first use, or asks for it
  const {admin_token: token} = await answer.json()
  sessionStorage.setItem('admin token', token)
  await answerPrompt(token)
}

function askToSignIn() {
  document.querySelector('#opening')?.remove()
  document.querySelector('main')?.removeAttribute('hidden')
  document.querySelector('main a')?.setAttribute('href', `./${location.hash}`)
}

if (location.search === '?again') askToSignIn()
else signIn(location.hash.slice(1)).finally(() => location.replace('./'))

export {}
