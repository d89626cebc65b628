/**
 * Scripts run in `lua-redis-wasm` ("the library"), a WebAssembly build of Lua that differs from Valkey in places. This
 * Lua code corrects the differences. It runs once before any script, while the globals are still writable, and saves
 * the library's functions in locals before it replaces them: `pcall` as `protected`, `tonumber` as `tonumber32`, etc.
 *
 * 1. The `redis.*` API, with Valkey's argument checks and messages. `resp` is the RESP version in which the script gets
 *    the replies to its commands. In version 3, a null reply must be `nil`, where the library gives `false`.
 * 2. 64-bit integers, because the functions named `...32` handle only 32 bits. `whole` truncates toward zero.
 *    - `string.format` rewrites the pattern: a wide `%d` becomes `%.0f`, and a wide `%x`, `%o` or `%u` becomes `%s`,
 *      with digits from `inBase`. (`number - number ~= 0` detects infinity and NaN.)
 *    - `tonumber` parses the text again if the result is 2^32 - 1, which in bases other than 10 may mean an overflow.
 *    - `struct` packs and unpacks wide integers as byte strings.
 * 3. `encode` converts the script's result to RESP, in the client's version (`isResp3`), which may differ from `resp`.
 * 4. `located` turns an error into `{ message, line }`. It rewords an error from this prelude as if the script had
 *    caused it directly: with the script's line number, and without the "32" in a function's name.
 * 5. `__compile` and `__run` are the entry points for `interpreter.ts`.
 */
export const PRELUDE = String.raw`
local type, select, unpack, error, tostring, rawget, next = type, select, unpack, error, tostring, rawget, next
local protected, tonumber32, format32, concat, floor = pcall, tonumber, string.format, table.concat, math.floor
local send, setresp, log = redis.pcall, redis.setresp, redis.log
local resp, script = 2, nil

local function raise(message) error({ err = message }) end

-- Formats a number as the shortest text that parses back to it. The library would keep only 14 digits.
local function digits(number)
  if number == floor(number) and number > -2^63 and number < 2^63 then return format32('%.0f', number + 0) end
  for precision = 15, 16 do
    local text = format32('%.' .. precision .. 'g', number)
    if tonumber32(text) == number then return (text:gsub('e%-0', 'e-')) end
  end
  return format32('%.17g', number)
end

local function command(...)
  local count, words = select('#', ...), { ... }
  if count == 0 then return { err = 'ERR Please specify at least one argument for this call' } end
  for at = 1, count do
    local kind = type(words[at])
    if kind == 'number' then words[at] = digits(words[at])
    elseif kind ~= 'string' then return { err = 'ERR Command arguments must be strings or integers' } end
  end
  local reply = send(unpack(words))
  if resp == 2 then return reply end
  if type(reply) == 'table' then
    for at = 1, #reply do reply[at] = reply[at] or nil end
  end
  return reply or nil
end

redis.pcall = command
function redis.call(...)
  local reply = command(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end

function redis.setresp(...)
  if select('#', ...) ~= 1 then raise('ERR server.setresp() requires one argument.') end
  local version = tonumber32((...))
  if version ~= 2 and version ~= 3 then raise('ERR RESP version must be 2 or 3.') end
  resp = version
  setresp(version)
end

function redis.log(level, ...)
  if select('#', ...) == 0 then raise('ERR server.log() requires two arguments or more.') end
  if not tonumber32(level) then raise('ERR First argument must be a number (log level).') end
  if level + 0 < 0 or level + 0 > 3 then raise('ERR Invalid log level.') end
  local texts = {}
  for _, text in next, { ... } do
    if type(text) == 'string' or type(text) == 'number' then texts[#texts + 1] = text end
  end
  log(level, concat(texts, ' '))
end

local sha1hex = redis.sha1hex
function redis.sha1hex(...)
  if select('#', ...) ~= 1 then raise('ERR wrong number of arguments') end
  local kind = type((...))
  return sha1hex((kind == 'string' or kind == 'number') and ... or '')
end

local function isOneText(...) return select('#', ...) == 1 and type((...)) == 'string' end
function redis.status_reply(...)
  return isOneText(...) and { ok = ... } or { err = 'ERR wrong number or type of arguments' }
end
function redis.error_reply(...)
  if not isOneText(...) then return { err = 'ERR wrong number or type of arguments' } end
  local message = (...):gsub('^%-', '')
  return { err = message:find(' ', 1, true) and message or 'ERR ' .. message }
end

function redis.replicate_commands() return true end
function redis.set_repl() end
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = '7.2.4', 0x070204

-- Makes pcall return a command's error as a string, which scripts written before Redis 7 expect.
local function caught(isFine, ...)
  if not isFine and type((...)) == 'table' and type(rawget(..., 'err')) == 'string' then return false, (...).err end
  return isFine, ...
end
function pcall(...) return caught(protected(...)) end

-- C's "long" has 32 bits in WebAssembly, too few for a time in ms. So string.format and tonumber are extended below.
local function whole(number) return number < 0 and 0 - floor(-number) or floor(number) end
local function inBase(number, base)
  local text = ''
  local high, low = floor(number / 2^32) % 2^32, number % 2^32
  repeat
    low = high % base * 2^32 + low
    text = format32('%x', low % base) .. text
    high, low = floor(high / base), floor(low / base)
  until high == 0 and low == 0
  return text
end
function string.format(pattern, ...)
  local count, values, isWide = select('#', ...), { ... }, false
  for at = 1, count do
    local number = tonumber32(values[at] or false)
    isWide = isWide or (number and (number < 0 or number >= 2^31))
  end
  if isWide and type(pattern) == 'string' then
    local at = 0
    pattern = pattern:gsub('%%([-+ #0]*)(%d*)%.?(%d*)(.)', function(flags, width, precision, letter)
      if letter == '%' then return nil end
      at = at + 1
      local number = letter:find('[diuoxX]') and tonumber32(values[at] or false)
      if not number or (number >= 0 and number < 2^31) or #width > 2 or #precision > 2 then return nil end
      if letter == 'd' or letter == 'i' then
        if number > -2^31 and number < 0 then return nil end
        values[at] = whole(number)
        return '%' .. flags .. width .. '.0f'
      end
      if number - number ~= 0 then return nil end
      local text = inBase(whole(number), letter == 'o' and 8 or letter == 'u' and 10 or 16)
      local length = tonumber32(precision) or (flags:find('0') and not flags:find('-', 1, true) and tonumber32(width)) or 0
      values[at] = ('0'):rep(length - #text) .. (letter == 'X' and text:upper() or text)
      return '%' .. flags:gsub('[^-]', '') .. width .. 's'
    end)
  end
  return format32(pattern, unpack(values, 1, count))
end
function tonumber(...)
  local number = tonumber32(...)
  if number ~= 2^32 - 1 then return number end
  local text, base = ...
  if not base or base == 10 then return number end
  number = 0
  for digit in tostring(text):gsub('^%s*0[xX]', ''):gmatch('%w') do number = number * base + tonumber32(digit, base) end
  return number
end

-- "struct" is limited to 32 bits too, so wider integers are passed to it as byte strings. "narrowed" rewrites a format
-- string for that, and also returns the positions among the values of the wide (over 4 bytes) and the other integers.
local pack32, unpack32, size32 = struct.pack, struct.unpack, struct.size
local function narrowed(layout, isRead)
  if type(layout) ~= 'string' then return layout, {}, {} end
  local wide, short, at, order = {}, {}, 0, '<'
  local narrow = layout:gsub('(%D)(%d*)', function(letter, count)
    if letter == '<' or letter == '>' then order = letter end
    if letter:find('[bBhHlLTiIfdcs]') and not (isRead and letter .. count == 'c0') then at = at + 1 end
    local bytes = letter:find('[lLT]') and 8 or letter:find('[iI]') and tonumber32(count)
    if not bytes or bytes <= 4 then
      short[at] = short[at] or letter:find('[bBhHiI]')
      return nil
    end
    if bytes > 8 or layout:find('!') then raise('UNSUPPORTED Integers of struct have at most 8 bytes, or 4 if aligned.') end
    wide[at] = { bytes = bytes, isBig = order == '>', isSigned = letter == 'l' or letter == 'i' }
    return 'c' .. bytes
  end)
  return narrow, wide, short
end
function struct.size(layout) return size32((narrowed(layout))) end
function struct.pack(layout, ...)
  local values, narrow, wide, short = { ... }, narrowed(layout)
  for at in next, short do
    if tonumber32(values[at] or '') then values[at] = whole(values[at] + 0) % 2^32 end
  end
  for at, form in next, wide do
    local number = whole(values[at] + 0)
    local text = pack32('<I4I4', number % 2^32, floor(number / 2^32) % 2^32):sub(1, form.bytes)
    values[at] = form.isBig and text:reverse() or text
  end
  return pack32(narrow, unpack(values, 1, select('#', ...)))
end
local function unpacked(layout, ...)
  local narrow, wide = narrowed(layout, true)
  local values = { unpack32(narrow, ...) }
  for at, form in next, wide do
    local text = form.isBig and values[at]:reverse() or values[at]
    local low, high = unpack32('<I4' .. (form.isSigned and 'i' or 'I') .. form.bytes - 4, text)
    values[at] = high * 2^32 + low
  end
  return values
end
-- "c0" takes its length from the preceding number. The library sees a wide number as a string, so split at each "c0".
function struct.unpack(layout, data, at)
  local values = {}
  while type(layout) == 'string' and not layout:find('!') do
    local head, rest = layout:match('^(.-)c0(.*)$')
    if not head or rest:find('^%d') then break end
    for _, value in ipairs(unpacked(head, data, at)) do values[#values + 1] = value end
    at = table.remove(values)
    local length = tonumber32(values[#values] or '')
    if not length then error("format 'c0' needs a previous size", 2) end
    if length < 0 or at + length - 1 > #data then error("bad argument #2 to 'unpack' (data string too short)", 2) end
    values[#values], at = data:sub(at, at + length - 1), at + length
    layout = (head:match('([<>])[^<>]*$') or '') .. rest
  end
  for _, value in ipairs(unpacked(layout, data, at)) do values[#values + 1] = value end
  return unpack(values)
end

-- Encodes a script's result as RESP. The library's own encoder overruns the stack with nested tables.
local DEPTH_MAX = 1000
local parts, size, isResp3, isTooDeep = {}, 0, false, false
local function add(text)
  size = size + 1
  parts[size] = text
end
local function addText(text)
  add('$' .. #text .. '\r\n')
  add(text)
  add('\r\n')
end
local function line(text) return text:match('^%Z*'):gsub('[\r\n]', ' ') .. '\r\n' end
local function field(value, name, kind)
  local found = rawget(value, name)
  return type(found) == kind and found
end
local function countOf(entries)
  local count = 0
  for _ in next, entries do count = count + 1 end
  return count
end

local encode
local function encodeTable(value, depth)
  local err, ok, double = field(value, 'err', 'string'), field(value, 'ok', 'string'), field(value, 'double', 'number')
  local big, verbatim = field(value, 'big_number', 'string'), field(value, 'verbatim_string', 'table')
  local map, set = field(value, 'map', 'table'), field(value, 'set', 'table')
  if err then add('-' .. line(err:gsub('[\r\n]+$', '')))
  elseif ok then add('+' .. line(ok))
  elseif double then
    if isResp3 then add(',' .. digits(double) .. '\r\n') else addText(digits(double)) end
  elseif big then
    if isResp3 then add('(' .. line(big)) else addText(line(big):sub(1, -3)) end
  elseif verbatim and field(verbatim, 'format', 'string') and field(verbatim, 'string', 'string') then
    if not isResp3 then return addText(verbatim.string) end
    add('=' .. #verbatim.string + 4 .. '\r\n' .. (verbatim.format .. '   '):sub(1, 3) .. ':' .. verbatim.string .. '\r\n')
  elseif map then
    add((isResp3 and '%' .. countOf(map) or '*' .. 2 * countOf(map)) .. '\r\n')
    for name, item in next, map do
      encode(name, depth)
      encode(item, depth)
    end
  elseif set then
    add((isResp3 and '~' or '*') .. countOf(set) .. '\r\n')
    for member in next, set do encode(member, depth) end
  else
    local count = 0
    while rawget(value, count + 1) ~= nil do count = count + 1 end
    add('*' .. count .. '\r\n')
    for at = 1, count do encode(rawget(value, at), depth) end
  end
end
function encode(value, depth)
  local kind = type(value)
  if kind == 'string' then addText(value)
  elseif kind == 'number' then
    if value > -2^31 and value < 2^31 then add(format32(':%d\r\n', value))
    else add(format32(':%.0f\r\n', value >= -2^63 and value < 2^63 and whole(value) or -2^63)) end
  elseif kind == 'table' then
    isTooDeep = isTooDeep or depth == DEPTH_MAX
    if not isTooDeep then encodeTable(value, depth + 1) end
  elseif kind == 'boolean' and resp == 3 and isResp3 then add(value and '#t\r\n' or '#f\r\n')
  elseif kind == 'boolean' and (value or resp == 3) then add(value and ':1\r\n' or ':0\r\n')
  else add(isResp3 and '_\r\n' or '$-1\r\n') end
end

-- The "debug" library is not loaded, but "error" reports the line of any caller.
local function callerLine()
  for level = 3, 20 do
    local _, place = protected(error, '', level)
    local found = place:match('^user_script:(%d+)')
    if found then return found end
  end
  return '0'
end
local function located(thrown)
  if type(thrown) == 'table' then return { field(thrown, 'err', 'string') or 'ERR unknown error', callerLine() } end
  local at = callerLine()
  local message = tostring(thrown):gsub("^(prelude.- to '%a+)32'", "%1'")
  return { 'ERR ' .. message:gsub('^prelude:%d+:', 'user_script:' .. (at == '0' and 1 or at) .. ':'), at }
end

getmetatable(_G).__index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end

-- Returns the syntax error of the source, if it has one.
function __compile(source)
  local message
  script, message = loadstring(source, '@user_script')
  return message
end

-- Returns the reply in RESP, { error, line }, or { text } for a string result, which would take much memory to encode.
-- The line is 0 if a tail call has replaced the script on the stack.
function __run(protocol, seed)
  math.randomseed(seed)
  local isFine, result = xpcall(script, located)
  if not isFine then return type(result) == 'table' and result or { 'ERR ' .. tostring(result), '0' } end
  if type(result) == 'string' then return { result } end
  isResp3 = protocol == 3
  encode(result, 0)
  return isTooDeep and '-ERR reached lua stack limit\r\n' or concat(parts)
end
`;
