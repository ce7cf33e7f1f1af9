// How numbers, times and keys are written on the page.

const thin = '\u202f' // narrow no-break space: between thousands, and before units

export const number = n => Math.round(n).toString().replace(/\B(?=(\d{3})+$)/g, thin)

export const rate = n => `${n < 10 && n > 0 ? n.toFixed(1) : number(n)}${thin}/s`

// parts writes seconds as pairs of a figure and its unit: 175 is [['2', 'min'], ['55', 's']].
export function parts(seconds) {
  if (seconds < 0.0995) return seconds <= 0 ? [['0', 's']] : [[Math.max(1, Math.round(seconds * 1000)).toString(), 'ms']]
  if (seconds < 9.95 && !Number.isInteger(seconds)) return [[seconds.toFixed(1), 's']]
  const whole = Math.round(seconds)
  if (whole < 60) return [[`${whole}`, 's']]
  if (whole < 3600) return [[`${Math.floor(whole / 60)}`, 'min'], [`${whole % 60}`, 's']]
  return [[number(Math.floor(whole / 3600)), 'h'], [`${Math.floor(whole % 3600 / 60)}`, 'min']]
}

export const duration = seconds => parts(seconds).map(([figure, unit]) => figure + thin + unit).join(' ')

// onScale is a duration that is short enough for a scale.
export const onScale = seconds => seconds === 0 ? '0' : seconds < 60 ? `${+seconds.toFixed(3)}${thin}s` : duration(seconds).replace(/ 0.+$/, '')

// clientName spells out the - by which the API means a client whose token has no name.
export const clientName = name => !name || name === '-' ? 'unnamed' : name

const two = n => `${n}`.padStart(2, '0')

export function clock(t, withSeconds = false) {
  const at = new Date(t * 1000)
  return `${two(at.getHours())}:${two(at.getMinutes())}${withSeconds ? `:${two(at.getSeconds())}` : ''}`
}

// element makes an element with a class, and texts or elements in it. Nothing on this page is made from HTML text.
export function element(name, className = '', ...inside) {
  const made = document.createElement(name)
  if (className) made.className = className
  made.append(...inside)
  return made
}

// write changes a text only if it is another: a page that stands still keeps selections and costs nothing.
export function write(target, text) {
  if (target.textContent !== text) target.textContent = text
}

// writeParts writes figures large and units small, from parts or [[figure, unit]].
export function writeParts(target, pairs) {
  const text = pairs.map(pair => pair.join(thin)).join(' ')
  if (target.dataset.text === text) return
  target.dataset.text = text
  target.replaceChildren(...pairs.flatMap(([figure, unit], i) => [i ? ' ' : '', figure, unit ? element('small', '', thin + unit) : '']))
}
