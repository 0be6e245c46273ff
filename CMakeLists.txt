# First way to build the addon (through cmake-js, see scripts/build/native.mjs). binding.gyp is the second.
# This file must lie beside the package.json with binary.napi_versions: only then does cmake-js take the headers from the
# node-api-headers package instead of downloading those of the running Node.
cmake_minimum_required(VERSION 3.15)
project(hearsay LANGUAGES CXX)

add_library(hearsay SHARED native/addon.cpp ${CMAKE_JS_SRC})
set_target_properties(hearsay PROPERTIES PREFIX "" SUFFIX ".node")
# SYSTEM: no warnings about the headers of Node.
target_include_directories(hearsay SYSTEM PRIVATE ${CMAKE_JS_INC})
target_link_libraries(hearsay PRIVATE ${CMAKE_JS_LIB})

if(MSVC)
  target_compile_options(hearsay PRIVATE /std:c++20 /W4 /fp:precise)
  if(CMAKE_JS_NODELIB_DEF AND CMAKE_JS_NODELIB_TARGET)
    execute_process(COMMAND ${CMAKE_AR} /def:${CMAKE_JS_NODELIB_DEF} /out:${CMAKE_JS_NODELIB_TARGET} ${CMAKE_STATIC_LINKER_FLAGS})
  endif()
else()
  file(STRINGS native/flags.txt flags)
  target_compile_options(hearsay PRIVATE ${flags})
endif()
