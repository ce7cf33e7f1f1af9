// Draws one or two lines over time, with marks for what happened, as SVG in a figure element. It knows nothing of where
// the numbers come from. It takes its colours from the page (chart.css), sets no style attribute, and loads nothing.
//
//	const waiting = new Chart(figure, {
//	  lines: [{name: 'Waiting', text: n => `${n}`}, {name: 'Arrivals', text: n => `${n}/s`}],
//	  time: t => new Date(t * 1000).toLocaleTimeString(),
//	})
//	waiting.draw({from, to, times, values: [waits, arrivals], marks: [{at, text, dashed}]})
//
// times are seconds, rising; values[i] belongs to lines[i] and is as long as times; null is a gap. The first line is thick, its area
// filled, its scale on the left; the second is thin, its scale on the right. With pointer or arrow keys one reads a moment.

const namespace = 'http://www.w3.org/2000/svg'
const timeSteps = [1, 2, 5, 10, 15, 30, 60, 120, 180, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400]
const decimalTops = [2, 3, 4, 6, 8, 10, 12, 16, 20]

// topFor is the end of a scale for values up to most: round, and so is its half. tops: the ends allowed, or none for
// round decimal numbers of at least 2.
export function topFor(most, tops) {
  if (tops) return tops.find(top => top >= most) ?? topFor(most)
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(most, 1) / 2)))
  return unit * decimalTops.find(top => top * unit >= most && (top * unit) % 2 === 0)
}

// usualHigh is the 80th percentile of the values above zero.
function usualHigh(values) {
  const sorted = values.filter(value => value > 0).sort((a, b) => a - b)
  return sorted[Math.floor(0.8 * sorted.length)] ?? 0
}

function svg(name, attributes = {}, text) {
  const element = document.createElementNS(namespace, name)
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value)
  if (text !== undefined) element.textContent = text
  return element
}

function html(name, className, text = '') {
  const element = document.createElement(name)
  element.className = className
  element.textContent = text
  return element
}

export class Chart {
  // lines: one or two of {name, text: value => string, scale: the same for the scale, tops: the ends that the scale may have,
  // cutPeaks: a brief peak leaves the scale instead of flattening the rest}; the last three may be missing.
  // time: (seconds, exact) => string. caption: what stands on the right while no moment is read.
  // gap: seconds without a sample after which a line is broken; without it never.
  // oneScale: all lines are drawn to the scale on the left, and there may be more than two.
  constructor(figure, {lines, time, caption = '', gap = Infinity, oneScale = false}) {
    Object.assign(this, {figure, lines, time, caption, gap, oneScale, data: null, reading: null})
    this.scaled = oneScale ? lines.slice(0, 1) : lines
    figure.classList.add('chart')
    this.legend = html('figcaption', 'chart-legend')
    this.figures = lines.map(({name}) => {
      const entry = html('span', 'chart-entry')
      const figure = html('b', '')
      entry.append(html('span', 'chart-name', name), ' ', figure)
      this.legend.append(entry)
      return figure
    })
    this.moment = this.legend.appendChild(html('span', 'chart-moment'))
    this.plot = svg('svg', {role: 'img', tabindex: 0})
    figure.replaceChildren(this.legend, this.plot)
    this.plot.addEventListener('pointermove', event => this.read(event.offsetX))
    this.plot.addEventListener('pointerleave', () => this.read(null))
    this.plot.addEventListener('blur', () => this.read(null))
    this.plot.addEventListener('keydown', event => this.step(event))
    new ResizeObserver(() => this.paint()).observe(this.plot)
  }

  draw(data) {
    this.data = data
    this.paint()
  }

  // read shows the sample at x; null: the last one.
  read(x) {
    if (!this.data || !this.area) return
    const {left, width} = this.area
    const {from, to, times} = this.data
    if (x === null || times.length === 0) {
      this.reading = null
    } else {
      const at = from + (to - from) * (x - left) / width
      const next = times.findIndex(t => t >= at)
      const index = next < 0 ? times.length - 1 : next > 0 && at - times[next - 1] < times[next] - at ? next - 1 : next
      this.reading = times[index]
    }
    this.paint()
  }

  step(event) {
    const by = {ArrowLeft: -1, ArrowRight: 1, PageUp: -60, PageDown: 60}[event.key]
    const {times} = this.data ?? {times: []}
    if (!by || times.length === 0) return
    event.preventDefault()
    const index = this.reading === null ? times.length - 1 : times.findIndex(t => t >= this.reading)
    this.reading = times[Math.min(times.length - 1, Math.max(0, index + by))]
    this.paint()
  }

  paint() {
    const {clientWidth: width, clientHeight: height} = this.plot
    if (!this.data || width < 50 || height < 30) return
    const em = parseFloat(getComputedStyle(this.plot).fontSize)
    const area = {left: 4 * em, top: 0.5 * em, width: width - (this.scaled[1] ? 8 : 5) * em, height: height - 2 * em}
    this.area = area
    this.em = em
    const {from, to} = this.data
    this.x = t => area.left + area.width * (t - from) / (to - from)
    this.plot.setAttribute('viewBox', `0 0 ${width} ${height}`)
    this.plot.replaceChildren(...this.grid(), ...this.curves(), ...this.cursor())
    this.labelMarks()
    this.tell()
  }

  top(index) {
    let most = 0
    for (const value of this.data.values[index]) if (value > most) most = value
    if (this.lines[index].cutPeaks) most = Math.min(most, 2 * usualHigh(this.data.values[index]))
    return topFor(most * 1.05, this.lines[index].tops)
  }

  grid() {
    const {area, em} = this
    const {from, to} = this.data
    const shapes = []
    this.tops = this.lines.map((_, index) => this.top(index))
    if (this.oneScale) this.tops.fill(Math.max(...this.tops))
    for (const share of [0, 0.5, 1]) {
      const y = area.top + area.height * (1 - share)
      shapes.push(svg('path', {class: 'chart-grid', d: `M${area.left} ${Math.round(y) + 0.5}h${area.width}`}))
      this.scaled.forEach((line, index) => shapes.push(svg('text', {
        class: `chart-scale chart-scale-${index}`, y: y + 0.35 * em, 'text-anchor': index ? 'start' : 'end',
        x: index ? area.left + area.width + 0.6 * em : area.left - 0.6 * em,
      }, (line.scale ?? line.text)(this.tops[index] * share))))
    }
    const step = timeSteps.find(s => (to - from) / s * 5 * em < area.width) ?? to - from
    for (let t = Math.ceil(from / step) * step; t <= to; t += step) {
      const x = this.x(t)
      if (x < area.left + 2 * em || x > area.left + area.width - 2 * em) continue
      shapes.push(svg('text', {class: 'chart-time', x, y: area.top + area.height + 1.2 * em, 'text-anchor': 'middle'}, this.time(t, step < 60)))
    }
    return shapes
  }

  curves() {
    const {area} = this
    const bottom = area.top + area.height
    const shapes = []
    this.lines.forEach((_, index) => {
      let line = '', filled = '', begun = null, last = null
      const close = () => { if (begun !== null) filled += `L${last.toFixed(1)} ${bottom}L${begun.toFixed(1)} ${bottom}Z` }
      this.data.values[index].forEach((value, i) => {
        const t = this.data.times[i]
        const broken = begun === null || t - this.data.times[i - 1] > this.gap
        if (value === null || broken) {
          close()
          begun = null
          if (value === null) return
        }
        const x = this.x(t), y = bottom - area.height * Math.min(1, value / this.tops[index])
        const point = `${begun === null ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`
        line += point
        filled += point
        begun ??= x
        last = x
      })
      close()
      if (index === 0) shapes.push(svg('path', {class: 'chart-area', d: filled}))
      shapes.unshift(svg('path', {class: `chart-line chart-line-${index}`, d: line}))
    })
    return shapes
  }

  cursor() {
    if (this.reading === null) return []
    const x = this.x(this.reading)
    if (x < this.area.left) {
      this.reading = null // it has left the chart
      return []
    }
    return [svg('path', {class: 'chart-cursor', d: `M${x} ${this.area.top}v${this.area.height}`})]
  }

  // labelMarks draws the marks, each with its text where there is room for it: behind its line, or before it, or cut short. One
  // that is read by pointer or keys tells its text in the legend.
  labelMarks() {
    const {area, em} = this
    const marks = (this.data.marks ?? []).filter(mark => mark.at >= this.data.from && mark.at <= this.data.to)
    let free = area.left
    marks.forEach((mark, i) => {
      const x = Math.round(this.x(mark.at)) + 0.5
      const next = i + 1 < marks.length ? this.x(marks[i + 1].at) : area.left + area.width
      this.plot.append(svg('path', {class: mark.dashed ? 'chart-mark chart-mark-dashed' : 'chart-mark', d: `M${x} ${area.top}v${area.height}`}))
      const label = this.plot.appendChild(svg('text', {class: 'chart-label', x: x + 0.35 * em, y: area.top + 0.95 * em}, mark.text))
      const length = label.getComputedTextLength() + 0.7 * em
      if (x + length > next && x - length >= free) {
        label.setAttribute('x', x - 0.35 * em)
        label.setAttribute('text-anchor', 'end')
        free = x
        return
      }
      if (x + length > next) {
        const letters = Math.floor(mark.text.length * (next - x) / length) - 2
        label.textContent = letters < 6 ? '' : `${mark.text.slice(0, letters).trimEnd()}…`
      }
      free = Math.min(next, x + length)
    })
  }

  tell() {
    const {times, values, from, to, marks = []} = this.data
    const index = this.reading === null ? times.length - 1 : times.findIndex(t => t >= this.reading)
    const texts = this.lines.map((line, i) => {
      const value = values[i][index] ?? null
      return value === null ? '–' : line.text(value)
    })
    texts.forEach((text, i) => { if (this.figures[i].textContent !== text) this.figures[i].textContent = text })
    const near = this.reading === null ? null : marks.findLast(mark => Math.abs(mark.at - this.reading) <= (to - from) / 100)
    const moment = this.reading === null ? this.caption : this.time(this.reading, true) + (near ? ` ${near.text}` : '')
    if (this.moment.textContent !== moment) this.moment.textContent = moment
    this.plot.setAttribute('aria-label', this.lines.map((line, i) => `${line.name} ${texts[i]}`).join(', ') + (this.reading === null ? '' : `, ${moment}`))
  }
}
