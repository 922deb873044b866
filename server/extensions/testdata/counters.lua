#!lua name=counters
local function open(key) return vedette.open(key, 'counters1', 1) end
redis.register_function{function_name='hit', command={name='counter.hit', arity=-3, first_key=1},
  callback=function(keys, args)
    local v = open(keys[1])
    for _, name in ipairs(args) do v:put(name, (v:get(name) or 0) + 1) end
    v:put('total', (v:get('total') or 0) + #args)
    if args[1] == 'fail' then return redis.error_reply('ERR no such counter') end
    if args[1] == 'call' then redis.call('SET', keys[1] .. ':called', v:get('total')) error('too late') end
    return tonumber(v:get('total'))
  end}
redis.register_function{function_name='drop', command={name='counter.drop', arity=3, first_key=1},
  callback=function(keys, args) return open(keys[1]):del(args[1]) end}
redis.register_function{function_name='total', flags={'no-writes'}, command={name='counter.total', arity=2, first_key=1, categories={'string'}},
  callback=function(keys)
    local v, cursor, sum = open(keys[1]), 0, 0
    repeat
      local found
      cursor, found = v:scan(cursor)
      for i = 1, #found, 2 do if found[i] ~= 'total' then sum = sum + found[i + 1] end end
    until cursor == '0'
    return {tonumber(v:get('total')), sum, v:len(), v:version()}
  end}
redis.register_function{function_name='cheat', flags={'no-writes'}, callback=function(keys) open(keys[1]):put('total', 0) end}
