// Runs a purchase with the types that openapi-typescript generates; see scripts/generators.
import assert from 'node:assert/strict'
import createClient from 'openapi-fetch'
import type {paths} from './generated.js'

const api = createClient<paths>({baseUrl: process.env.TICKETING_URL, headers: {Authorization: `Bearer ${process.env.TICKETING_CLIENT_TOKEN}`}})
const route = '/v1/reservations/{id}'
const params = {path: {id: 'user:42?'}}
const next = {path: {id: 'next'}}

const cart = await api.PUT(route, {params, body: {keys: ['seat']}})
assert.equal(cart.data?.state, 'held')
const taken = await api.PUT(route, {params: next, body: {keys: ['seat']}})
assert.equal(taken.error?.code, 'unavailable')
const waiter = await api.PUT(route, {params: next, body: {keys: ['seat'], queue: true, lease_seconds: 600}})
assert.equal(waiter.data?.state, 'waiting')
const renewed = await api.POST(`${route}/renew`, {params})
assert.equal(renewed.data?.token, cart.data?.token)
const changed = await api.PATCH(route, {params, body: {keys: ['seat', 'other']}})
assert.deepEqual(changed.data?.keys, ['other', 'seat'])
await api.DELETE(route, {params})
const granted = await api.POST(`${route}/wait`, {params: {...next, query: {wait: 30}}})
assert.equal(granted.data?.state, 'held')
const batch = await api.POST('/v1/batch', {body: [{op: 'read', id: 'next'}, {op: 'delete', id: 'next'}]})
assert.deepEqual(batch.data?.map(result => result.state ?? result.ended), ['held', 'released'])
