// The owner, heads, late versions, position and trash of an item, by docs/spec/pages.md. Texts are not merged here.

import * as dagCbor from '@ipld/dag-cbor'
import { blake2b } from '@noble/hashes/blake2b'

const hex = bytes => Buffer.from(bytes).toString('hex')
const compare = (a, b) => a.time - b.time || Buffer.compare(a.bytes, b.bytes)
const greatest = list => list.filter(Boolean).sort(compare).at(-1)

function reached (links, start) {
  const found = new Set(start)
  for (const id of found) for (const next of links.get(id) ?? []) found.add(next)
  return found
}

function ownerOf (versions, drops) {
  const first = versions.find(one => !one.item)
  if (first) return first.author
  const ofDrop = one => one.replaces.includes(String(one.item)) ? one.author : null
  const claims = new Set([...versions, ...drops].map(one => one.owner ? hex(one.owner) : one.kind === 'drop' && ofDrop(one)))
  const named = [...claims].filter(Boolean)
  return named.length === 1 ? named[0] : null
}

function linksOf (versions, drops) {
  const links = new Map(versions.map(one => [one.id, one.replaces]))
  const added = drops.flatMap(one => [...one.replaces, ...(one.over ?? []).map(String)].map(to => [String(one.about), to]))
  const add = (map, [from, to]) => map.set(from, [...(map.get(from) ?? []), to])
  const stated = added.reduce(add, new Map(links))
  return added.filter(([from, to]) => !reached(stated, [to]).has(from)).reduce(add, links)
}

function lateOf (versions, adminDrops, links) {
  const stated = [
    ...versions.filter(one => one.item).map(one => [one.id, Math.min(one.cleaned ?? 0, one.time + 365 * 86400000)]),
    ...adminDrops.map(one => [String(one.about), one.cleaned ?? 0])
  ]
  const levelOf = one => Math.max(0, ...stated.filter(([id]) => reached(links, [one.id]).has(id)).map(([, level]) => level))
  const level = Math.max(0, ...versions.map(levelOf))
  const followed = reached(links, versions.filter(one => levelOf(one) === level).map(one => one.id))
  return { level, late: versions.filter(one => !followed.has(one.id)).sort(compare).reverse().map(one => one.id) }
}

const hasBatch = one => one.batch instanceof Uint8Array && one.batch.length === 8

function stateOf (records, { admin, circle }) {
  const [drops, places] = ['drop', 'place'].map(kind => records.filter(one => one.kind === kind))
  const versions = records.filter(one => !drops.includes(one) && !places.includes(one))
  const owner = ownerOf(versions, drops)
  const governs = one => one.author === owner || one.author === admin
  const isOpen = versions.some(one => governs(one) && one.kind === 'page') || !versions.some(governs)
  const counts = one => governs(one) || !owner || (isOpen && ['page', 'drop', 'place'].includes(one.kind))
  const ends = one => Boolean(one.item && one.ended) && one.author === admin
  const isEnded = [...versions, ...drops].some(ends)
  const counting = new Map(versions.filter(isEnded ? ends : counts).map(one => [one.id, one]))
  const links = linksOf(versions, drops.filter(counts))
  const { level, late } = lateOf([...counting.values()], drops.filter(one => one.author === admin), links)
  for (const id of late) counting.delete(id)
  const replaced = reached(links, [...counting.keys()].flatMap(id => links.get(id)))
  const heads = [...counting.values()].filter(one => !replaced.has(one.id)).sort(compare).reverse()

  function positionOf (id) {
    const inherited = greatest((links.get(id) ?? []).map(positionOf))
    const version = counting.get(id)
    if (!version?.path || (version.placed === undefined && version.path === inherited?.path)) return inherited
    const moved = version.replaces.some(one => counting.has(one)) ? Math.max(version.time, (inherited?.time ?? -1) + 1) : 0
    return greatest([inherited, { ...version, time: version.placed === undefined ? moved : Math.min(version.placed, version.time) }])
  }

  const position = greatest([...heads.map(one => positionOf(one.id)), ...places.filter(one => one.path && counts(one))])
  const maySet = one => one.audience === circle ? !one.trash || counts(one) : one.author === owner && (!one.trash || hasBatch(one))
  const setting = greatest(places.filter(one => one.trash !== undefined && maySet(one)))
  const trash = setting?.trash || []
  const hidden = trash.length > 0 && setting.restorable === true && ![circle, 'private'].includes(setting.audience)
  return {
    owner,
    level,
    late,
    heads: heads.map(one => one.id),
    path: position?.path ?? null,
    rank: position?.rank ?? null,
    hidden,
    trashed: isEnded || hidden || heads.every(one => trash.map(String).includes(one.id))
  }
}

export function checkPages (vectors, check, { cidOf, verifies }) {
  for (const vector of vectors.states) {
    const records = vector.blocks.map(text => {
      const block = Buffer.from(text, 'hex')
      const [fields, cid] = [dagCbor.decode(block), cidOf(block)]
      check(verifies(fields), `${vector.name}: a signature does not hold`)
      return { ...fields, id: String(cid), bytes: cid.bytes, author: hex(fields.author), replaces: (fields.replaces ?? []).map(String) }
    })
    for (const [name, value] of Object.entries(stateOf(records, vectors))) {
      check(JSON.stringify(value) === JSON.stringify(vector[name]), `${vector.name}: ${name} differs`)
    }
  }
  for (const { block, valid } of vectors.fields.filter(one => one.field === 'batch')) {
    check(hasBatch(dagCbor.decode(Buffer.from(block, 'hex'))) === valid, 'a batch is read otherwise')
  }
  const hash = text => hex(blake2b(Buffer.from(text), { dkLen: 8 }))
  const wanted = key => 'ffffff' + hex(blake2b(Buffer.from(key), { dkLen: 5 }))
  check(wanted(vectors.formerly.key) === vectors.formerly.hash, 'another hash of a former name')
  check(hash(vectors.source.path.normalize('NFC')) === vectors.source.hash, 'another source')
}
