#include "go_asm.h"
#include "textflag.h"

// CONSTANT defines four words, of which the first two are equal.
#define CONSTANT(name, low, third, fourth) \
	DATA  name+0(SB)/8, $low;     \
	DATA  name+8(SB)/8, $low;     \
	DATA  name+16(SB)/8, $third;  \
	DATA  name+24(SB)/8, $fourth; \
	GLOBL name(SB), RODATA|NOPTR, $32
#define REPEATED(name, word) CONSTANT(name, word, word, word)

REPEATED(quotes<>, 0x2222222222222222)
REPEATED(backslashes<>, 0x5c5c5c5c5c5c5c5c)
REPEATED(spaces<>, 0x2020202020202020)
REPEATED(zeros<>, 0x3030303030303030)
REPEATED(nines<>, 0x0909090909090909)
REPEATED(digitWeights<>, 0x010a010a010a010a)
REPEATED(pairWeights<>, 0x0001006400010064)
REPEATED(groupWeights<>, 0x0001271000012710)
REPEATED(pairMask<>, 0x0000007f0000007f)
REPEATED(digitMask<>, 0x000f000f000f000f)

// The 16 bytes from offset n on are a shuffle that moves n digits to the end of a register, after zeros.
CONSTANT(alignDigits<>, 0x8080808080808080, 0x0706050403020100, 0x0f0e0d0c0b0a0908)

// SPECIAL sets a bit of AX for each quote, backslash, control character and byte outside ASCII in Y0. The comparison
// with the spaces in Y10 is signed, and so finds the last two kinds.
#define SPECIAL \
	VPCMPEQB  quotes<>(SB), Y0, Y1;      \
	VPCMPEQB  backslashes<>(SB), Y0, Y2; \
	VPCMPGTB  Y0, Y10, Y3;               \
	VPOR      Y1, Y2, Y1;                \
	VPOR      Y1, Y3, Y1;                \
	VPMOVMSKB Y1, AX

#define STOP(why) \
	MOVQ $why, reason+32(FP); \
	JMP  stop

// func readSteps(r *Reader, text string, p unsafe.Pointer) (reason int)
//
// R9 is the reader, SI the text, R8 its length and DX the offset in it. BX is the step, R12 its kind and DI its field.
// R10 and R11 are the used bytes and elements, which the reader learns only when a value is complete.
TEXT ·readSteps(SB), NOSPLIT, $0-40
	MOVQ    r+0(FP), R9
	MOVQ    text_base+8(FP), SI
	MOVQ    text_len+16(FP), R8
	MOVQ    Reader_step(R9), BX
	MOVQ    Reader_at(R9), DX
	MOVQ    Reader_usedBytes(R9), R10
	VMOVDQU spaces<>(SB), Y10
	SUBQ    $step__size, BX
	PCALIGN $32

next:
	ADDQ      $step__size, BX
	MOVQ      DX, Reader_at(R9)
	MOVL      step_length(BX), AX
	LEAQ      (SI)(DX*1), CX
	ADDQ      AX, DX
	CMPQ      DX, R8
	JHI       otherLayout
	VMOVDQU   (CX), Y0
	VPCMPEQB  step_text(BX), Y0, Y0
	VPMOVMSKB Y0, AX
	ANDNL     step_mask(BX), AX, AX
	JNZ       otherLayout
	MOVQ      p+24(FP), DI
	ADDQ      step_offset(BX), DI
	MOVBLZX   step_kind(BX), R12
	CMPL      R12, $const_String
	JNE       noString

	// A string begins at R13, and has the length CX.
string:
	CMPB (SI)(DX*1), $'"'
	JNE  otherValue
	INCQ DX
	MOVQ DX, R13

scan:
	VMOVDQU (SI)(DX*1), Y0
	SPECIAL
	TZCNTL  AX, AX
	ADDQ    AX, DX
	CMPQ    DX, R8
	JCC     otherLayout
	CMPL    AX, $const_vectorSize
	JEQ     scan
	CMPB    (SI)(DX*1), $'"'
	JNE     otherValue
	MOVQ    DX, CX
	INCQ    DX
	CMPL    R12, $const_Skipped
	JEQ     next
	SUBQ    R13, CX
	CMPQ    CX, $const_longestShared
	JHI     longString
	MOVL    CX, AX
	ORL     $(const_vectorSize-1), AX // the last byte that the copy may write
	ADDL    R10, AX
	CMPL    AX, $const_blockSize
	JCC     fullBytes
	MOVQ    Reader_bytes(R9), AX
	ADDQ    R10, AX
	MOVQ    AX, (DI)
	MOVQ    CX, 8(DI)
	ADDQ    CX, R10

copy:
	VMOVDQU (SI)(R13*1), Y0
	VMOVDQU Y0, (AX)
	ADDQ    $const_vectorSize, R13
	ADDQ    $const_vectorSize, AX
	SUBL    $const_vectorSize, CX
	JGT     copy
	CMPL    R12, $const_String
	JNE     afterElement
	MOVQ    R10, Reader_usedBytes(R9)
	JMP     next

noString:
	JHI  arrayOrSkipped
	CMPL R12, $const_noValue
	JLS  noField

	// R14 is -1 after a minus, and otherwise 0. AX counts the digits, and R13 those after the point.
number:
	XORL R14, R14
	CMPB (SI)(DX*1), $'-'
	JEQ  minus

digits:
	VMOVDQU   (SI)(DX*1), X0
	VPSUBB    zeros<>(SB), X0, X0
	VPMINUB   nines<>(SB), X0, X1
	VPCMPEQB  X0, X1, X1
	VPMOVMSKB X1, R11
	NOTL      R11
	TZCNTL    R11, AX
	JZ        otherValue
	MOVBLZX   (SI)(DX*1), CX          // The first digit may be 0 only if it is alone.
	SUBL      $'0', CX
	CMPL      AX, $2
	ADCL      $0, CX
	JZ        otherValue
	ADDQ      AX, DX
	LEAQ      alignDigits<>(SB), CX
	VMOVDQU   (CX)(AX*1), X1
	XORL      R13, R13
	CMPB      (SI)(DX*1), $'.'
	JEQ       fraction

convert:
	CMPB (SI)(DX*1), $','
	JEQ  ended
	CMPB (SI)(DX*1), $'}'
	JNE  otherValue

ended:
	VPSHUFB    X1, X0, X0
	VPMADDUBSW digitWeights<>(SB), X0, X0
	VPMADDWD   pairWeights<>(SB), X0, X0
	VPACKUSDW  X0, X0, X0
	VPMADDWD   groupWeights<>(SB), X0, X0
	VMOVQ      X0, CX                 // two groups of eight digits
	MOVL       CX, AX
	SHRQ       $32, CX
	IMULQ      $100000000, AX
	ADDQ       CX, AX
	CMPL       R12, $const_Float64
	JCC        float
	XORQ       R14, AX
	SUBQ       R14, AX
	MOVQ       AX, (DI)
	JMP        next

	// With a point there are at most 15 digits. They and the power of ten are exact, so the quotient is rounded once.
float:
	JHI        next                   // It is skipped.
	VCVTSI2SDQ AX, X10, X0
	LEAQ       ·powersOfTen(SB), CX
	VDIVSD     (CX)(R13*8), X0, X0
	VMOVQ      X0, AX
	SHLQ       $63, R14
	ORQ        R14, AX
	MOVQ       AX, (DI)
	JMP        next

minus:
	DECQ R14
	INCQ DX
	JMP  digits

	// The shuffle leaves out the point, because each index from there on is one higher.
fraction:
	CMPL         R12, $const_Int64
	JEQ          otherValue
	BLSRL        R11, R11
	TZCNTL       R11, R11
	LEAL         -1(R11), R13
	SUBL         AX, R13
	JZ           otherValue
	LEAQ         1(DX)(R13*1), DX
	VMOVDQU      -1(CX)(R11*1), X1
	DECL         AX
	VMOVD        AX, X2
	VPBROADCASTB X2, X2
	VPCMPGTB     X2, X1, X2
	VPSUBB       X2, X1, X1
	JMP          convert

arrayOrSkipped:
	CMPL R12, $const_Strings
	JEQ  array
	CMPB (SI)(DX*1), $'"'
	JEQ  string
	JMP  number

	// R14 is the slice, while DI is its element. An empty slice needs the address of an element too.
array:
	CMPB (SI)(DX*1), $'['
	JNE  otherValue
	MOVQ DI, R14
	MOVQ Reader_usedElements(R9), R11
	INCQ DX
	CMPB (SI)(DX*1), $']'
	JNE  element
	CMPL R11, $const_blockSize
	JNE  arrayEnd

element:
	CMPL R11, $const_blockSize
	JEQ  fullElements
	MOVQ Reader_elements(R9), DI
	ADDQ R11, DI
	ADDQ $16, R11
	CMPB (SI)(DX*1), $' '
	JNE  string
	INCQ DX
	JMP  string

afterElement:
	INCQ DX
	CMPB -1(SI)(DX*1), $','
	JEQ  element
	DECQ DX
	CMPB (SI)(DX*1), $']'
	JNE  otherValue

arrayEnd:
	INCQ DX
	MOVQ Reader_usedElements(R9), AX
	MOVQ R10, Reader_usedBytes(R9)
	MOVQ R11, Reader_usedElements(R9)
	SUBQ AX, R11
	SHRQ $4, R11
	ADDQ Reader_elements(R9), AX
	MOVQ AX, (R14)
	MOVQ R11, 8(R14)
	MOVQ R11, 16(R14)
	JMP  next

noField:
	JNE  otherValue
	CMPQ BX, Reader_last(R9)
	JNE  next
	CMPQ DX, R8
	JNE  otherLayout
	MOVQ $const_atEnd, reason+32(FP)

stop:
	MOVQ BX, Reader_step(R9)
	VZEROUPPER
	RET

otherLayout:
	STOP(const_atOtherLayout)

otherValue:
	STOP(const_atOtherValue)

fullBytes:
	STOP(const_atFullBytes)

fullElements:
	STOP(const_atFullElements)

longString:
	MOVQ DX, Reader_stringEnd(R9)
	STOP(const_atLongString)

// HALVE splits each part of AX into its quotient by a divisor, which is in CX, and the remainder above that.
#define HALVE(divisor, bits) \
	IMUL3Q $((divisor<<bits)-1), CX, CX; \
	SHLQ   $bits, AX;                    \
	SUBQ   CX, AX

// EIGHT_DIGITS turns AX < 1e8 into a decimal digit in each byte, the first in the lowest. It divides by multiplying.
#define EIGHT_DIGITS \
	IMUL3Q $109951163, AX, CX;  \
	SHRQ   $40, CX;             \
	IMUL3Q $10000, CX, DX;      \
	SUBQ   DX, AX;              \
	SHLQ   $32, AX;             \
	ORQ    CX, AX;              \
	IMUL3Q $10486, AX, CX;      \
	SHRQ   $20, CX;             \
	ANDQ   pairMask<>(SB), CX;  \
	HALVE(100, 16);             \
	IMUL3Q $103, AX, CX;        \
	SHRQ   $10, CX;             \
	ANDQ   digitMask<>(SB), CX; \
	HALVE(10, 8)

// func writeSteps(dst []byte, first *step, p unsafe.Pointer) (length, next int)
//
// DI is the end of the output, R9 that of the last complete member, and R8 the last address with room for two vectors.
// BX is the step, R12 its kind and SI its field.
TEXT ·writeSteps(SB), NOSPLIT, $0-56
	MOVQ    dst_base+0(FP), DI
	MOVQ    dst_cap+16(FP), R8
	LEAQ    (-2*const_vectorSize)(DI)(R8*1), R8
	ADDQ    dst_len+8(FP), DI
	MOVQ    first+24(FP), BX
	VMOVDQU spaces<>(SB), Y10
	SUBQ    $step__size, BX
	PCALIGN $32

member:
	ADDQ    $step__size, BX
	MOVQ    DI, R9
	CMPQ    DI, R8
	JGT     done
	VMOVDQU step_text(BX), Y0
	VMOVDQU Y0, (DI)
	MOVL    step_length(BX), AX
	ADDQ    AX, DI
	MOVQ    p+32(FP), SI
	ADDQ    step_offset(BX), SI
	MOVBLZX step_kind(BX), R12
	CMPL    R12, $const_String
	JNE     noString

	// CX bytes from DX on remain to be copied to R10.
string:
	MOVQ  (SI), DX
	MOVQ  8(SI), CX
	MOVB  $'"', (DI)
	LEAQ  1(DI), R10
	LEAQ  2(DI)(CX*1), DI
	CMPQ  DI, R8
	JGT   done
	TESTQ CX, CX
	JZ    copied
	LEAL  (const_vectorSize-1)(DX)(CX*1), AX
	TESTL $(const_pageSize-const_vectorSize), AX
	JZ    done                        // The last vector could reach into the next page.

copy:
	VMOVDQU (DX), Y0
	VMOVDQU Y0, (R10)
	SPECIAL
	TZCNTL  AX, AX
	SUBQ    AX, CX
	JLE     copied
	ADDQ    $const_vectorSize, DX
	ADDQ    $const_vectorSize, R10
	CMPL    AX, $const_vectorSize
	JEQ     copy
	JMP     done

copied:
	MOVB $'"', -1(DI)
	CMPL R12, $const_String
	JEQ  member
	MOVB $',', (DI)
	INCQ DI
	ADDQ $16, SI
	DECQ R11
	JNZ  string
	MOVB $']', -1(DI)
	JMP  member

	// R11 elements remain.
array:
	MOVQ  8(SI), R11
	MOVQ  (SI), SI
	MOVB  $'[', (DI)
	INCQ  DI
	TESTQ R11, R11
	JNZ   string
	JMP   done

	// A number is written as AX without leading zeros, and then as the eight digits of R10 unless that is negative.
noString:
	JHI    array
	CMPL   R12, $const_Int64
	JCS    done
	MOVQ   (SI), AX
	JHI    float
	MOVQ   $-1, R10
	CMPQ   AX, $100000000
	JCS    leading
	MOVQ   $10000000000000000, CX
	CMPQ   AX, CX
	JCC    done
	MOVQ   AX, R10
	MOVQ   $0xabcc77118461cefd, DX    // 2^90 / 1e8
	MULXQ  AX, CX, AX
	SHRQ   $26, AX
	IMUL3Q $100000000, AX, CX
	SUBQ   CX, R10

leading:
	EIGHT_DIGITS
	MOVQ   AX, CX
	BTSQ   $56, CX                    // The last digit is always written.
	TZCNTQ CX, CX
	ANDL   $56, CX
	ORQ    zeros<>(SB), AX
	SHRXQ  CX, AX, AX
	MOVQ   AX, (DI)
	SHRL   $3, CX
	ADDQ   $8, DI
	SUBQ   CX, DI
	MOVQ   R10, AX
	TESTQ  AX, AX
	JS     member
	EIGHT_DIGITS
	MOVL   $8, CX
	CMPL   R12, $const_Int64
	JEQ    trailing
	BSRQ   AX, CX                     // Decimals end with the last that is not zero.
	JZ     member
	SHRL   $3, CX
	INCL   CX
	MOVB   $'.', (DI)
	INCQ   DI

trailing:
	ORQ  zeros<>(SB), AX
	MOVQ AX, (DI)
	ADDQ CX, DI
	JMP  member

	// No two decimals of up to 15 digits have the same float64. So thousandths that give it are its shortest form.
float:
	CMPQ       AX, ·powersOfTen+(6*8)(SB) // As bits, negative numbers and NaN are larger too.
	JCC        done
	VMOVSD     ·powersOfTen+(3*8)(SB), X1
	VMULSD     (SI), X1, X0
	VCVTSD2SIQ X0, R10
	VCVTSI2SDQ R10, X1, X0
	VDIVSD     X1, X0, X0
	VUCOMISD   (SI), X0
	JNE        done
	IMUL3Q     $274877907, R10, AX        // 2^38 / 1000
	SHRQ       $38, AX
	IMUL3Q     $1000, AX, CX
	SUBQ       CX, R10
	IMUL3Q     $100000, R10, R10
	JMP        leading

done:
	SUBQ dst_base+0(FP), R9
	MOVQ R9, length+40(FP)
	MOVL step_member(BX), AX
	MOVQ AX, next+48(FP)
	VZEROUPPER
	RET
