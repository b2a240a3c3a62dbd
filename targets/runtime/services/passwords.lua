-- Finds the passwords that the services of a target file have in plain variables and in URLs.

--| @term secret-variables [applications/compose-files]
--| Which variables of a service count as [secrets](runs.md#secrets), in a Compose file, a pod or a target file.
--|
--| A variable is a secret if its name ends in `PASSWORD`, `PASSWD`, `PASSPHRASE`, `SECRET`, `TOKEN`, `APIKEY` or
--| `CREDENTIALS`, or if its last word is `KEY`, `KEY_BASE`, `PASS` or `PWD`. Case does not matter. The password in a
--| URL such as `postgres://shop:PASSWORD@db` is a secret wherever it stands. So is the value after `password=` in a
--| variable.
--|
--| Masking some values would make the logs unreadable and protect nothing. A warning names the variables that harrow
--| therefore does not mask:
--|
--| - a value that is [too short or too common](runs.md#secrets) for any secret
--| - a well-known default, such as `postgres`, `password` or `changeme`
--| - the name of a service, a user or a database, or of a column as in `SORT_KEY` and `PARTITION_KEY`
--| - the path of a file, such as `/certs/server.key`
--|
--| harrow does not see what a function returns, such as `node` or `client`. To mask that or any other value, list it
--| in `secrets` of the target file or of `x-harrow`.
local ENDINGS = { "PASSWORD", "PASSWD", "PASSPHRASE", "SECRET", "TOKEN", "APIKEY", "CREDENTIALS", "%f[%w]KEY",
  "%f[%w]KEY_BASE", "%f[%w]PASS", "_PWD" }
local PUBLIC_ENDINGS = { "USER", "USERNAME", "%f[%w]DB", "DATABASE", "DB_NAME", "SORT_KEY", "PARTITION_KEY",
  "SHARD_KEY" }
local DEFAULTS = "admin changeit changeme default demo disabled elastic enabled example guest local mariadb minio "
  .. "minioadmin mongo mysql pass passwd password postgres postgresql rabbitmq redis root secret testing token user"

local function has_ending(name, endings)
  for _, ending in ipairs(endings) do
    if name:upper():find(ending .. "$") then return true end
  end
  return false
end

-- Calls visit(key, text, is_variable) for each string. An item of a list has the key of the list.
local visiting = {} -- a table may contain itself
local function each_string(value, key, parent, visit)
  if type(value) == "string" then visit(key, value, parent == "env") end
  if type(value) ~= "table" or visiting[value] then return end
  visiting[value] = true
  for inner, item in pairs(value) do each_string(item, type(inner) == "string" and inner or key, key, visit) end
  visiting[value] = nil
end

-- A program or a shell will replace it, as in postgres://shop:$PASSWORD@db.
local function is_placeholder(text)
  return text:find("^%$[%u_][%u%d_]*$") or text:find("^%$[({]") or text:find("^{.*}$") or text == "%s"
end

-- Returns the passwords inside a text.
local function passwords_in(text, is_variable)
  local found = {}
  local function add(password) found[#found + 1] = not is_placeholder(password) and password or nil end
  for authority in text:gmatch("://([^%s/\"']*)") do
    local password = authority:match("^[^:]*:(.+)@")
    if password then add(password) end
  end
  if not is_variable then return found end

  local password = text:match("^[^%s:/]+:(%S+)@tcp%(") -- as Go's driver for MySQL wants it
  if password then add(password) end
  for start in text:lower():gmatch("password=()") do
    add(text:match("^'([^']*)", start) or text:match('^"([^"]*)', start) or text:match("^[^%s;&]*", start))
  end
  return found
end

local function without_percents(text)
  return (text:gsub("%%(%x%x)", function(digits) return digits ~= "00" and string.char(tonumber(digits, 16)) end))
end

local function public_values(services)
  local public = {}
  for word in DEFAULTS:gmatch("%S+") do public[word] = true end
  for name, service in pairs(services) do
    public[tostring(name):lower()] = true
    each_string(service, "", "", function(key, text, is_variable)
      if is_variable and has_ending(key, PUBLIC_ENDINGS) then public[text:lower()] = true end
    end)
  end
  return public
end

local function is_path(text) return text:find("^%.*/[%w_./-]+%.%a+$") or text:find("^/run/") end

-- Adds the passwords to the file's `secrets`, by SERVICE/VARIABLE. Returns a warning, if some cannot be masked.
return function(file, can_mask)
  local services, given = file.services, file.secrets or {}
  if type(services) ~= "table" or type(given) ~= "table" then return end -- the file's reader refuses it
  local public, secrets, known, unmasked = public_values(services), {}, { [""] = true }, {}
  for name, value in pairs(given) do secrets[name], known[value] = value, true end

  -- A value that is there already keeps its name.
  local function add(label, value)
    if known[value] then return end
    if public[value:lower()] or is_path(value) or not can_mask(value) then
      if not unmasked[label] then unmasked[#unmasked + 1], unmasked[label] = label, true end
      return
    end
    local name, number = label, 1
    while secrets[name] do number, name = number + 1, label .. "." .. number + 1 end
    secrets[name], known[value], file.secrets = value, true, secrets
  end

  -- Whole variables come first, since theirs are the better names.
  for name, service in pairs(services) do
    each_string(service, "", "", function(key, text, is_variable)
      if is_variable and has_ending(key, ENDINGS) then add(name .. "/" .. key, text) end
    end)
  end
  for name, service in pairs(services) do
    each_string(service, "", "", function(key, text, is_variable)
      for _, password in ipairs(passwords_in(text, is_variable)) do
        add(name .. "/" .. key, password)
        add(name .. "/" .. key, without_percents(password))
      end
    end)
  end
  return unmasked[1] and "harrow does not mask these passwords, which are short, common, or names of something else: "
    .. table.concat(unmasked, ", ")
end
