#include "go_asm.h"
#include "textflag.h"

// The 16 bytes from offset n on are a shuffle that moves n digits to the end of a register, after zeros.
DATA alignDigits<>+0(SB)/8, $0x8080808080808080
DATA alignDigits<>+8(SB)/8, $0x8080808080808080
DATA alignDigits<>+16(SB)/8, $0x0706050403020100
DATA alignDigits<>+24(SB)/8, $0x0f0e0d0c0b0a0908
GLOBL alignDigits<>(SB), RODATA|NOPTR, $32

// REPEAT fills a register with copies of four bytes.
#define REPEAT(bytes, x, y) \
	MOVL         $(bytes), AX; \
	VMOVD        AX, x;        \
	VPBROADCASTD x, y

// SPECIAL sets a bit of mask for each quote, backslash, control character and byte outside ASCII among 32 bytes. The
// comparison with the space is signed, and so finds the last two kinds. The bytes stay in Y0.
#define SPECIAL(offset, mask) \
	VMOVDQU   offset(SI)(DX*1), Y0; \
	VPCMPEQB  Y0, Y8, Y1;           \
	VPCMPEQB  Y0, Y9, Y2;           \
	VPCMPGTB  Y0, Y10, Y3;          \
	VPOR      Y1, Y2, Y1;           \
	VPOR      Y1, Y3, Y1;           \
	VPMOVMSKB Y1, mask

// func splitLines(text string, pieces []piece, cells *Cell, most int) (lines int)
//
// SI is the text, DX the offset in it, and R8 the last offset that has the lookahead after it. BX is the piece, R9 the
// end of the pieces, DI the cell, and R10 the number of lines.
TEXT ·splitLines(SB), NOSPLIT, $0-64
	MOVQ   text_base+0(FP), SI
	MOVQ   text_len+8(FP), R8
	SUBQ   $const_lookahead, R8
	MOVQ   pieces_len+24(FP), R9
	IMULQ  $piece__size, R9
	ADDQ   pieces_base+16(FP), R9
	MOVQ   cells+40(FP), DI
	LEAQ   alignDigits<>(SB), R11
	REPEAT(0x22222222, X8, Y8)    // quotes
	REPEAT(0x5c5c5c5c, X9, Y9)    // backslashes
	REPEAT(0x20202020, X10, Y10)  // spaces
	REPEAT(0x30303030, X11, Y11)  // the digit 0
	REPEAT(0x09090909, X12, Y12)  // the highest value of a digit
	REPEAT(0x010a010a, X13, Y13)  // the weights of two digits
	REPEAT(0x00010064, X14, Y14)  // of two pairs
	REPEAT(0x00012710, X7, Y7)    // of two groups of four
	XORL   DX, DX
	XORL   R10, R10

line:
	MOVQ pieces_base+16(FP), BX

piece:
	CMPQ      DX, R8
	JGT       done
	VMOVDQU   (SI)(DX*1), Y0
	VPCMPEQB  piece_text(BX), Y0, Y0
	VPMOVMSKB Y0, AX
	ANDNL     piece_mask(BX), AX, AX
	JNZ       done
	ADDL      piece_length(BX), DX
	CMPB      piece_hasValue(BX), $0
	JEQ       next
	MOVL      DX, Cell_From(DI)
	MOVBLZX   (SI)(DX*1), R12
	CMPL      R12, $'"'
	JNE       number
	INCQ      DX
	MOVQ      $const_PlainString, R13

plain:
	CMPQ   DX, R8
	JGT    done
	SPECIAL(0, AX)
	SPECIAL(32, CX)
	SHLQ   $32, CX
	ORQ    CX, AX
	JNZ    special
	ADDQ   $64, DX
	JMP    plain

special:
	TZCNTQ AX, AX
	ADDQ   AX, DX
	CMPB   (SI)(DX*1), $'"'
	JNE    unusualString
	INCQ   DX

value:
	MOVL DX, Cell_To(DI)
	MOVQ R13, Cell_Natural(DI)
	ADDQ $Cell__size, DI

next:
	ADDQ $piece__size, BX
	CMPQ BX, R9
	JNE  piece
	INCQ R10
	CMPQ R10, most+48(FP)
	JLT  line

done:
	MOVQ R10, lines+56(FP)
	VZEROUPPER
	RET

number:
	VMOVDQU   (SI)(DX*1), X0
	VPSUBB    X11, X0, X0
	VPMINUB   X12, X0, X1
	VPCMPEQB  X0, X1, X1
	VPMOVMSKB X1, AX
	NOTL      AX
	TZCNTL    AX, AX              // the number of digits, at most 16
	ADDQ      AX, DX
	TESTL     AX, AX
	JZ        bare
	MOVBLZX   (SI)(DX*1), CX
	CMPL      CX, $','
	JEQ       digits
	CMPL      CX, $'}'
	JNE       bare

digits:
	// The first digit may be 0 only if it is alone. One branch tests both, because either may be hard to predict.
	SUBL       $'0', R12
	CMPL       AX, $2
	ADCL       $0, R12
	JZ         bare
	VPSHUFB    (R11)(AX*1), X0, X0
	VPMADDUBSW X13, X0, X0
	VPMADDWD   X14, X0, X0
	VPACKUSDW  X0, X0, X0
	VPMADDWD   X7, X0, X0
	VMOVQ      X0, AX             // two groups of eight digits
	MOVL       AX, R13
	SHRQ       $32, AX
	IMULQ      $100000000, R13
	ADDQ       AX, R13
	JMP        value

	// Other text without quotes ends before a comma, a closing brace, white space or a control character.
bare:
	MOVQ    $const_Unchecked, R13
	MOVL    Cell_From(DI), AX
	MOVBLZX (SI)(AX*1), R12
	CMPL    R12, $'['
	JEQ     nested
	CMPL    R12, $'{'
	JEQ     nested

bareByte:
	CMPQ    DX, R8
	JGT     done
	MOVBLZX (SI)(DX*1), AX
	CMPL    AX, $','
	JEQ     value
	CMPL    AX, $'}'
	JEQ     value
	CMPL    AX, $' '
	JLE     value
	INCQ    DX
	JMP     bareByte

nested:
	ADDL         $2, R12          // the closing bracket or brace
	VMOVD        R12, X4
	VPBROADCASTB X4, Y4

inside:
	CMPQ      DX, R8
	JGT       done
	VMOVDQU   (SI)(DX*1), Y0
	VPCMPEQB  Y0, Y4, Y1
	VPCMPGTB  Y0, Y10, Y2
	VPANDN    Y2, Y0, Y2          // passes the bytes outside ASCII
	VPOR      Y1, Y2, Y1
	VPMOVMSKB Y1, AX
	TZCNTL    AX, AX
	LEAQ      (DX)(AX*1), DX
	JCS       inside
	CMPB      (SI)(DX*1), R12
	JNE       done
	INCQ      DX
	JMP       value

unusualString:
	MOVQ $const_Unchecked, R13

unusual:
	CMPQ      DX, R8
	JGT       done
	SPECIAL(0, AX)
	VPMOVMSKB Y0, CX
	ANDNL     AX, CX, AX          // passes the bytes outside ASCII
	TZCNTL    AX, AX
	LEAQ      (DX)(AX*1), DX
	JCS       unusual
	MOVBLZX   (SI)(DX*1), AX
	INCQ      DX
	CMPL      AX, $'"'
	JEQ       value
	CMPL      AX, $'\\'
	JNE       done
	CMPB      (SI)(DX*1), $' '
	JCS       done
	INCQ      DX
	JMP       unusual

// func scanVectors(s string, i int) int
//
// The text has at least 32 bytes. Its last vector, at R8, may begin before the offset BX.
TEXT ·scanVectors(SB), NOSPLIT, $0-32
	MOVQ s_base+0(FP), SI
	MOVQ s_len+8(FP), R8
	MOVQ i+16(FP), BX
	SUBQ $32, R8
	REPEAT(0x22222222, X8, Y8)
	REPEAT(0x5c5c5c5c, X9, Y9)
	REPEAT(0x20202020, X10, Y10)

vector:
	MOVQ   BX, DX
	CMPQ   DX, R8
	JGE    last
	SPECIAL(0, AX)
	ADDQ   $32, BX
	TZCNTL AX, AX
	JCS    vector
	ADDQ   DX, AX
	JMP    found

last:
	MOVQ   R8, DX
	SPECIAL(0, AX)
	BTSQ   $32, AX                    // the end of the text
	MOVQ   BX, CX
	SUBQ   R8, CX
	SHRQ   CX, AX
	TZCNTQ AX, AX
	ADDQ   BX, AX

found:
	MOVQ AX, ret+24(FP)
	VZEROUPPER
	RET
